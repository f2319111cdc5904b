//! Names of images, as container runtimes complete them.

use crate::image::Image;
use std::fmt;

const DEFAULT_REGISTRY: &str = "docker.io";

/// The parts of an image's name.
#[derive(Debug, PartialEq)]
pub(crate) struct Reference {
    pub registry: String,
    pub repository: String,
    /// A tag or a digest.
    pub version: String,
}

impl Reference {
    pub(crate) fn new(image: &str) -> Self {
        let Image { name, tag, digest } = Image::new(image);
        let (registry, repository) = match name.split_once('/') {
            Some((host, rest)) if host.contains(['.', ':']) || host == "localhost" => (host, rest),
            _ => (DEFAULT_REGISTRY, name),
        };

        let is_official = registry == DEFAULT_REGISTRY && !repository.contains('/');
        Self {
            registry: registry.to_owned(),
            repository: format!("{}{repository}", if is_official { "library/" } else { "" }),
            version: digest.or(tag).unwrap_or("latest").to_owned(),
        }
    }

    /// Returns the host that serves the registry.
    pub(crate) fn server(&self) -> &str {
        if self.registry == DEFAULT_REGISTRY { "registry-1.docker.io" } else { &self.registry }
    }
}

impl fmt::Display for Reference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let separator = if self.version.contains(':') { '@' } else { ':' };
        write!(f, "{}/{}{separator}{}", self.registry, self.repository, self.version)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn name_is_completed_as_runtimes_list_it() {
        for (image, complete) in [
            ("app", "docker.io/library/app:latest"),
            ("team/app:1", "docker.io/team/app:1"),
            ("127.0.0.1:5000/app", "127.0.0.1:5000/app:latest"),
            ("images.example/a/b:1@sha256:00", "images.example/a/b@sha256:00"),
        ] {
            assert_eq!(Reference::new(image).to_string(), complete);
        }
    }
}
