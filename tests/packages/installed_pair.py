"""A failover between two nodes whose root, $ROOTFS, has the packages installed. Run it through source.sh."""

from machine import host, main
from node import Node
from pair import Pair
from scenarios import add_addresses


def start_as_keepalived(node):
    node.start("vrrpd", "keepalived -n -l -G")


def test(work, vrrpd):
    host("ip address add 2001:db8::fe/64 dev lan nodad")
    with Node(work, 1, vrrpd) as first, Node(work, 2, vrrpd) as second:
        add_addresses(first)
        add_addresses(second)
        Pair([first, second], start=start_as_keepalived).fails_over()


if __name__ == "__main__":
    main(test)
