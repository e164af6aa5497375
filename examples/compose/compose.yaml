# Runs vrrpd with the host's /etc/keepalived/keepalived.conf. On each node, load the image and run `docker compose up -d`.
# The engine must run as root. See docs/guides/containers-and-clouds.md.
name: vrrpd
services:
  vrrpd:
    # If the configuration runs scripts, append -shell.
    image: localhost/vrrpd:2.1.0
    pull_policy: never
    network_mode: host
    # A killed container leaves its virtual IPs on the host until it starts again.
    restart: unless-stopped
    stop_grace_period: 30s
    read_only: true
    cap_drop: [ALL]
    # IPC_LOCK keeps the code in memory, so that a memory shortage delays no advert.
    # The last three let vrrpd parse network input as an unprivileged user.
    cap_add: [NET_ADMIN, NET_RAW, IPC_LOCK, SETUID, SETGID, KILL]
    security_opt: ["no-new-privileges:true"]
    healthcheck:
      test: [CMD, /usr/sbin/vrrpd, --alive]
      interval: 10s
      timeout: 10s
    tmpfs: [/run, /tmp]
    volumes:
      # A mount of only the file would keep the old content after an editor or Ansible has replaced the file.
      - /etc/keepalived:/etc/keepalived:ro
      # Maintenance mode and the history outlast the container.
      - state:/var/lib/vrrpd
volumes:
  state:
