//! The settings of the resolver.

use serde_json::{Map, Value as Json, json};

/// Returns the fact `dns` for the text of `resolv.conf`.
pub(super) fn parse(text: &str) -> Json {
    let mut dns = Map::new();
    for line in text.lines() {
        let mut words = line.split_whitespace();
        let (key, value) = match words.next() {
            Some("nameserver") => {
                let known = dns.get("nameservers").and_then(Json::as_array).into_iter().flatten();
                ("nameservers", known.cloned().chain(words.map(Json::from)).collect())
            }
            Some(key @ ("search" | "sortlist")) => (key, words.collect()),
            Some(key @ "domain") => (key, json!(words.next())),
            Some(key @ "options") => (key, words.map(option).collect()),
            _ => continue,
        };
        dns.insert(key.to_owned(), value);
    }
    Json::Object(dns)
}

fn option(word: &str) -> (&str, Json) {
    word.split_once(':').map_or((word, json!(true)), |(name, value)| (name, json!(value)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn servers_add_up_and_last_search_counts() {
        let text = "nameserver ::1\nsearch a\nnameserver ::2\nsearch b c\noptions edns0 ndots:2";
        let options = json!({"edns0": true, "ndots": "2"});
        let expected =
            json!({"nameservers": ["::1", "::2"], "search": ["b", "c"], "options": options});
        assert_eq!(parse(text), expected);
    }
}
