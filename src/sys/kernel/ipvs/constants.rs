//! The IPVS constants in use, named after the kernel's `linux/ip_vs.h`.

// `IPVS_CMD_*`
pub(super) const CMD_NEW_SERVICE: u8 = 1;
pub(super) const CMD_SET_SERVICE: u8 = 2;
pub(super) const CMD_DEL_SERVICE: u8 = 3;
pub(super) const CMD_GET_SERVICE: u8 = 4;
pub(super) const CMD_NEW_DEST: u8 = 5;
pub(super) const CMD_SET_DEST: u8 = 6;
pub(super) const CMD_DEL_DEST: u8 = 7;
pub(super) const CMD_GET_DEST: u8 = 8;
pub(super) const CMD_NEW_DAEMON: u8 = 9;
pub(super) const CMD_DEL_DAEMON: u8 = 10;
pub(super) const CMD_GET_DAEMON: u8 = 11;
pub(super) const CMD_SET_CONFIG: u8 = 12;
pub(super) const CMD_GET_CONFIG: u8 = 13;
pub(super) const CMD_FLUSH: u8 = 17;

// `IPVS_CMD_ATTR_*`: the top-level attributes of a command
pub(super) const ABOUT_SERVICE: u16 = 1;
pub(super) const ABOUT_DEST: u16 = 2;
pub(super) const ABOUT_DAEMON: u16 = 3;
pub(super) const ABOUT_TIMEOUT_TCP: u16 = 4;
pub(super) const ABOUT_TIMEOUT_TCP_FIN: u16 = 5;
pub(super) const ABOUT_TIMEOUT_UDP: u16 = 6;

// `IPVS_SVC_ATTR_*`
pub(super) const SVC_AF: u16 = 1;
pub(super) const SVC_PROTOCOL: u16 = 2;
pub(super) const SVC_ADDR: u16 = 3;
pub(super) const SVC_PORT: u16 = 4;
pub(super) const SVC_FWMARK: u16 = 5;
pub(super) const SVC_SCHED_NAME: u16 = 6;
pub(super) const SVC_FLAGS: u16 = 7;
pub(super) const SVC_TIMEOUT: u16 = 8;
pub(super) const SVC_NETMASK: u16 = 9;
pub(super) const SVC_PE_NAME: u16 = 11;
pub(super) const SVC_STATS64: u16 = 12;

// `IP_VS_SVC_F_*`
pub(super) const FLAG_PERSISTENT: u32 = 0x1;
pub(super) const FLAG_ONE_PACKET: u32 = 0x4;
pub(super) const FLAG_SCHEDULER: [u32; 3] = [0x8, 0x10, 0x20];

// `IPVS_DEST_ATTR_*`
pub(super) const DEST_ADDR: u16 = 1;
pub(super) const DEST_PORT: u16 = 2;
pub(super) const DEST_FWD_METHOD: u16 = 3;
pub(super) const DEST_WEIGHT: u16 = 4;
pub(super) const DEST_U_THRESH: u16 = 5;
pub(super) const DEST_L_THRESH: u16 = 6;
pub(super) const DEST_ACTIVE_CONNS: u16 = 7;
pub(super) const DEST_INACT_CONNS: u16 = 8;
pub(super) const DEST_PERSIST_CONNS: u16 = 9;
pub(super) const DEST_ADDR_FAMILY: u16 = 11;
pub(super) const DEST_STATS64: u16 = 12;
pub(super) const DEST_TUN_TYPE: u16 = 13;
pub(super) const DEST_TUN_PORT: u16 = 14;
pub(super) const DEST_TUN_FLAGS: u16 = 15;

// `IP_VS_CONN_F_*`: how packets are forwarded
pub(super) const METHOD_MASK: u32 = 0x7;
pub(super) const METHOD_NAT: u32 = 0;
pub(super) const METHOD_TUNNEL: u32 = 2;
pub(super) const METHOD_DIRECT: u32 = 3;

// `IP_VS_CONN_F_TUNNEL_TYPE_*` and `IP_VS_TUNNEL_ENCAP_FLAG_*`
pub(super) const TUNNEL_IPIP: u8 = 0;
pub(super) const TUNNEL_GUE: u8 = 1;
pub(super) const TUNNEL_GRE: u8 = 2;
pub(super) const TUNNEL_CHECKSUM: u16 = 1;
pub(super) const TUNNEL_REMOTE_CHECKSUM: u16 = 2;

// `IPVS_DAEMON_ATTR_*`
pub(super) const DAEMON_STATE: u16 = 1;
pub(super) const DAEMON_MCAST_IFN: u16 = 2;
pub(super) const DAEMON_SYNC_ID: u16 = 3;
pub(super) const DAEMON_SYNC_MAXLEN: u16 = 4;
pub(super) const DAEMON_MCAST_GROUP: u16 = 5;
pub(super) const DAEMON_MCAST_GROUP6: u16 = 6;
pub(super) const DAEMON_MCAST_PORT: u16 = 7;
pub(super) const DAEMON_MCAST_TTL: u16 = 8;
