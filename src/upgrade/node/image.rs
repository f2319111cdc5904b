//! The parts of an image's name, as it is written.

use kup_host::version::Version;

/// An image such as `registry:5000/kube-proxy:v1.21.2@sha256:…`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Image<'a> {
    /// Registry and path.
    pub name: &'a str,
    pub tag: Option<&'a str>,
    pub digest: Option<&'a str>,
}

impl<'a> Image<'a> {
    pub fn new(text: &'a str) -> Self {
        let (rest, digest) =
            text.split_once('@').map_or((text, None), |(rest, digest)| (rest, Some(digest)));
        // A colon before a slash belongs to the port of a registry.
        match rest.rsplit_once(':').filter(|(_, tag)| !tag.contains('/')) {
            Some((name, tag)) => Self { name, tag: Some(tag), digest },
            None => Self { name: rest, tag: None, digest },
        }
    }

    /// Returns the version in the tag.
    pub fn version(self) -> Option<Version> {
        Version::parse(self.tag?)
    }

    /// Returns the image with another tag. The digest stays only with its own tag.
    pub fn with_tag(self, tag: &str) -> String {
        match self.digest.filter(|_| self.tag == Some(tag)) {
            Some(digest) => format!("{}:{tag}@{digest}", self.name),
            None => format!("{}:{tag}", self.name),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn port_and_digest_are_not_taken_for_the_tag() {
        for name in ["etcd", "mirror/etcd", "mirror:5000/k8s/etcd"] {
            for digest in ["", "@sha256:00"] {
                let tagged = format!("{name}:3.6.5-0{digest}");
                let image = Image::new(&tagged);

                assert_eq!((image.name, image.version()), (name, Version::parse("3.6.5")));
                assert_eq!(image.with_tag("3.5.24-0"), format!("{name}:3.5.24-0"));
                assert_eq!(image.with_tag("3.6.5-0"), tagged);
                assert_eq!(Image::new(&format!("{name}{digest}")).tag, None);
            }
        }
    }
}
