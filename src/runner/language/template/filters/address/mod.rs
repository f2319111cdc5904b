//! Filters for addresses and networks, from ansible.utils (formerly ansible.netcommon).

mod filters;
mod hardware;
mod network;
mod query;
mod subnets;

pub(crate) use self::filters::FILTERS;
pub(crate) use self::hardware::read as hardware_address;
pub(crate) use self::network::Network;
