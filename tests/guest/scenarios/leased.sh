# A node that is connected to the network namespaces of tests/system/harness/frozen_vm.rs. It runs until that test stops
# QEMU.

for module in virtio_pci virtio_net; do modprobe $module; done
eventually "the network interface exists" "nsenter -t 1 -n ip link" eth0
nsenter -t 1 -n ip link set eth0 netns $$
ip link set lo up
ip address add 10.0.0.1/24 dev eth0
ip link set eth0 up
cp /words /work/$name.conf
daemon -n -l -D -f /work/$name.conf -p /tmp/$name.p -r /tmp/$name.r -c /tmp/$name.c
