//! IP addresses with a prefix, and calculations with them.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

/// An address in its network, such as `10.0.0.5/24`. A single address has the full prefix.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Network {
    pub is_v6: bool,
    pub ip: u128,
    pub prefix: u8,
}

impl Network {
    /// Parses `address` or `address/prefix`. The prefix can also be a netmask or a hostmask.
    pub(crate) fn read(text: &str) -> Option<Self> {
        let (address, prefix) = match text.split_once('/') {
            Some((address, prefix)) => (address, Some(prefix)),
            None => (text, None),
        };
        let (is_v6, ip) = read_address(address)?;
        let bits = if is_v6 { 128 } else { 32 };
        let prefix = match prefix {
            None => bits,
            Some(prefix) if prefix.bytes().all(|byte| byte.is_ascii_digit()) => {
                prefix.parse().ok()?
            }
            Some(mask) => prefix_of_mask(mask, is_v6)?,
        };
        (prefix <= bits).then_some(Self { is_v6, ip, prefix })
    }

    /// Creates a single address from a number.
    pub(crate) fn single(is_v6: bool, ip: u128) -> Self {
        Self { is_v6, ip, prefix: if is_v6 { 128 } else { 32 } }
    }

    /// Creates an address from a number, which may be too large for the version.
    pub(crate) fn from_number(number: u128, is_v6: bool, prefix: u8) -> Option<Self> {
        let fits = is_v6 || number <= u128::from(u32::MAX);
        (fits && prefix <= if is_v6 { 128 } else { 32 }).then_some(Self {
            is_v6,
            ip: number,
            prefix,
        })
    }

    pub(crate) fn bits(&self) -> u8 {
        if self.is_v6 { 128 } else { 32 }
    }

    pub(crate) fn version(&self) -> i64 {
        if self.is_v6 { 6 } else { 4 }
    }

    fn host_bits(&self) -> u8 {
        self.bits() - self.prefix
    }

    /// Returns the host part of the mask, which is also the highest offset in the network.
    pub(crate) fn hostmask(&self) -> u128 {
        match u32::from(self.host_bits()) {
            128 => u128::MAX,
            bits => (1 << bits) - 1,
        }
    }

    pub(crate) fn netmask(&self) -> u128 {
        let all = if self.is_v6 { u128::MAX } else { u128::from(u32::MAX) };
        all ^ self.hostmask()
    }

    pub(crate) fn first(&self) -> u128 {
        self.ip & !self.hostmask()
    }

    pub(crate) fn last(&self) -> u128 {
        self.ip | self.hostmask()
    }

    /// Returns the number of addresses. For `::/0` it is one less than the actual number, which
    /// does not fit into the type.
    pub(crate) fn size(&self) -> u128 {
        self.hostmask().saturating_add(1)
    }

    /// Returns whether the address is that of the network itself.
    pub(crate) fn is_network(&self) -> bool {
        self.ip == self.first()
    }

    /// Returns whether a host can have this address. In networks with two addresses, both belong to
    /// hosts.
    pub(crate) fn is_host(&self) -> bool {
        self.size() <= 2 || !self.is_network()
    }

    /// Returns the broadcast address. Networks with one or two addresses have none.
    pub(crate) fn broadcast(&self) -> Option<u128> {
        (self.size() > 2).then(|| self.last())
    }

    /// Returns the first and last address for hosts.
    pub(crate) fn usable(&self) -> Option<(u128, u128)> {
        match self.size() {
            1 => None,
            2 => Some((self.first(), self.last())),
            _ => Some((self.first() + 1, self.last() - 1)),
        }
    }

    /// Returns the network without the host part of the address.
    pub(crate) fn cidr(&self) -> Self {
        Self { ip: self.first(), ..*self }
    }

    pub(crate) fn contains(&self, other: &Self) -> bool {
        self.is_v6 == other.is_v6 && self.first() <= other.first() && other.last() <= self.last()
    }

    /// Formats an address of the same version.
    pub(crate) fn address(&self, ip: u128) -> String {
        match u32::try_from(ip) {
            // In the notation of C, for addresses in the range of IPv4.
            Ok(four) if self.is_v6 && four > 0xffff => format!("::{}", Ipv4Addr::from_bits(four)),
            _ => to_address(self.is_v6, ip).to_string(),
        }
    }

    pub(crate) fn own_address(&self) -> String {
        self.address(self.ip)
    }

    /// Returns the address at an offset from another one, if it exists.
    pub(crate) fn offset(&self, from: u128, amount: i64) -> Option<u128> {
        let found = from.checked_add_signed(i128::from(amount))?;
        (self.is_v6 || found <= u128::from(u32::MAX)).then_some(found)
    }
}

impl fmt::Display for Network {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.own_address(), self.prefix)
    }
}

fn to_address(is_v6: bool, ip: u128) -> IpAddr {
    match u32::try_from(ip) {
        Ok(ip) if !is_v6 => IpAddr::V4(Ipv4Addr::from_bits(ip)),
        _ => IpAddr::V6(Ipv6Addr::from_bits(ip)),
    }
}

/// Parses an address and returns whether it is IPv6, and its number.
fn read_address(text: &str) -> Option<(bool, u128)> {
    match text.parse().ok()? {
        IpAddr::V4(ip) => Some((false, u128::from(ip.to_bits()))),
        IpAddr::V6(ip) => Some((true, ip.to_bits())),
    }
}

fn prefix_of_mask(text: &str, is_v6: bool) -> Option<u8> {
    let (mask_six, mask) = read_address(text)?;
    let all = if is_v6 { u128::MAX } else { u128::from(u32::MAX) };
    // A hostmask is an inverted netmask. All zeros are a netmask.
    let mask = if mask != 0 && mask & mask.wrapping_add(1) == 0 && mask != all {
        all ^ mask
    } else {
        mask
    };
    let hosts = all ^ mask;
    let is_mask = mask_six == is_v6 && hosts & hosts.wrapping_add(1) == 0;
    is_mask.then(|| u8::try_from(mask.count_ones()).ok()).flatten()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn netmask_and_hostmask_are_parsed_as_prefix() {
        for (text, expected) in [
            ("10.1.2.3", "10.1.2.3/32"),
            ("10.1.2.3/24", "10.1.2.3/24"),
            ("10.1.2.3/255.255.0.0", "10.1.2.3/16"),
            ("10.1.2.3/0.0.0.255", "10.1.2.3/24"),
            ("10.1.2.3/0.0.0.0", "10.1.2.3/0"),
            ("fd00::1/64", "fd00::1/64"),
        ] {
            assert_eq!(
                Network::read(text).map(|network| network.to_string()).as_deref(),
                Some(expected)
            );
        }
        for text in ["10.1.2", "10.1.2.3/33", "10.1.2.3/255.0.255.0", "::1/129", "x", ""] {
            assert_eq!(Network::read(text), None, "{text}");
        }
    }

    #[test]
    fn size_of_the_largest_networks_does_not_overflow() {
        let all = Network::read("::/0").expect("a network");
        assert_eq!((all.first(), all.last(), all.size()), (0, u128::MAX, u128::MAX));
        let four = Network::read("0.0.0.0/0").expect("a network");
        assert_eq!((four.size(), four.last()), (1 << 32, u128::from(u32::MAX)));
    }
}
