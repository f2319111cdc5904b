//! Paths and queries of API requests. Every segment is percent-encoded here and nowhere else, and
//! only the path of a single object can be changed or deleted.

use std::borrow::Cow;
use std::ops::Deref;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

use super::ApiError;

/// Characters that could end a path segment or a query parameter.
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// Path of a readable resource.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ApiPath(Cow<'static, str>);

/// Path of all objects of a kind, or of those in a namespace.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CollectionPath(ApiPath);

/// Path of a single object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ObjectPath(ApiPath);

impl ApiPath {
    pub const fn fixed(path: &'static str) -> Self {
        Self(Cow::Borrowed(path))
    }

    /// Returns the path that lists the kinds of an API version (`v1`, `apps/v1`).
    pub fn from_version(api_version: &str) -> Result<Self, ApiError> {
        const FIELD: &str = "apiVersion";
        let (root, parts) = match api_version.split_once('/') {
            Some((group, version)) => ("/apis", vec![group, version]),
            None => ("/api", vec![api_version]),
        };
        parts.into_iter().try_fold(Self::fixed(root), |path, part| path.join(FIELD, part))
    }

    /// Appends a segment named by a user or the server; `field` is its name in errors.
    ///
    /// A server decodes a path before it splits it, so a slash within a segment cannot be encoded
    /// safely. Kubernetes never allows the characters refused here in object names.
    fn join(self, field: &str, part: &str) -> Result<Self, ApiError> {
        if part.is_empty() {
            return Err(ApiError::Other(format!("an object needs {field}")));
        }
        if matches!(part, "." | "..") || part.contains(['/', '%']) {
            return Err(ApiError::Other(format!(
                "invalid {field} '{part}': it must not be '.' or '..', nor contain '/' or '%'"
            )));
        }
        let part = utf8_percent_encode(part, RESERVED);
        Ok(Self(format!("{}/{part}", self.0).into()))
    }

    /// Returns the path as sent in a request.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl CollectionPath {
    pub const fn fixed(path: &'static str) -> Self {
        Self(ApiPath::fixed(path))
    }

    /// Returns the path of the objects of a kind, given by its plural name.
    pub fn new(api_version: &str, namespace: Option<&str>, plural: &str) -> Result<Self, ApiError> {
        let mut path = ApiPath::from_version(api_version)?;
        if let Some(namespace) = namespace {
            path = path.join("kind", "namespaces")?.join("metadata.namespace", namespace)?;
        }
        Ok(Self(path.join("kind", plural)?))
    }

    /// Returns the path of the object with this name.
    pub fn object(&self, name: &str) -> Result<ObjectPath, ApiError> {
        Ok(ObjectPath(self.0.clone().join("metadata.name", name)?))
    }
}

impl ObjectPath {
    pub const fn fixed(path: &'static str) -> Self {
        Self(ApiPath::fixed(path))
    }

    /// Returns the path of a workload's Scale object.
    pub fn scale(&self) -> Self {
        Self(self.subresource("scale"))
    }

    /// Returns the path through which an object's status is written.
    pub fn status(&self) -> Self {
        Self(self.subresource("status"))
    }

    /// Returns the path of a subresource, such as `log`.
    pub fn subresource(&self, name: &'static str) -> ApiPath {
        ApiPath(format!("{}/{name}", self.as_str()).into())
    }
}

impl Deref for CollectionPath {
    type Target = ApiPath;

    fn deref(&self) -> &ApiPath {
        &self.0
    }
}

impl Deref for ObjectPath {
    type Target = ApiPath;

    fn deref(&self) -> &ApiPath {
        &self.0
    }
}

/// Query parameters of a request.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Query(String);

impl Query {
    /// Adds a parameter.
    #[must_use]
    pub fn with(mut self, name: &'static str, value: &str) -> Self {
        let and = if self.0.is_empty() { "" } else { "&" };
        self.0 += &format!("{and}{name}={}", utf8_percent_encode(value, RESERVED));
        self
    }

    /// Adds a label selector.
    #[must_use]
    pub fn with_labels(self, selector: &str) -> Self {
        self.with("labelSelector", selector)
    }

    /// Returns the request target: the path with these parameters.
    pub fn on(&self, path: &ApiPath) -> String {
        match self.0.as_str() {
            "" => path.as_str().to_owned(),
            query => format!("{}?{query}", path.as_str()),
        }
    }
}

/// Returns a field selector that matches exactly this value.
pub fn field_is(field: &str, value: &str) -> Result<String, ApiError> {
    if value.is_empty() {
        return Err(ApiError::Other(format!("the selector for {field} needs a value")));
    }
    let escaped = value.replace('\\', "\\\\").replace(',', "\\,").replace('=', "\\=");
    Ok(format!("{field}={escaped}"))
}

#[cfg(test)]
mod tests {
    use percent_encoding::percent_decode_str;
    use proptest::prelude::*;

    use super::*;

    /// Splits the path like an API server: it decodes the path, then splits it at slashes and drops
    /// empty segments.
    fn parts(path: &ApiPath) -> Vec<String> {
        let uri: http::Uri = path.as_str().parse().expect("a URI");
        assert_eq!(uri.query(), None);
        assert_eq!(uri.path(), path.as_str());
        let decoded = percent_decode_str(uri.path()).decode_utf8().expect("UTF-8").into_owned();
        decoded.split('/').filter(|part| !part.is_empty()).map(str::to_owned).collect()
    }

    /// Generates names that contain characters with a special meaning in URIs more often than at
    /// random.
    fn name() -> impl Strategy<Value = String> {
        let part = prop_oneof![
            3 => "[a-z0-9.-]{0,4}",
            2 => "[/?#%&=;:@+ .\\\\]{1,3}",
            1 => "\\PC{0,3}",
            1 => "%[0-9a-fA-F]{2}",
            1 => any::<char>().prop_map(String::from),
        ];
        prop::collection::vec(part, 0..4).prop_map(|parts| parts.concat())
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(4096))]

        #[test]
        fn path_addresses_the_named_object_or_none(namespace in name(), name in name()) {
            let found = CollectionPath::new("v1", Some(&namespace), "pods")
                .and_then(|pods| pods.object(&name));
            if let Ok(object) = found {
                let expected = ["api", "v1", "namespaces", &namespace, "pods", &name];
                prop_assert_eq!(parts(&object), expected);
                let expected = [&expected[..], &["eviction"]].concat();
                prop_assert_eq!(parts(&object.subresource("eviction")), expected);
            }
        }

        #[test]
        fn path_stays_within_its_version(version in name(), kind in name()) {
            if let Ok(all) = CollectionPath::new(&version, None, &kind) {
                let root = if version.contains('/') { "apis" } else { "api" };
                let expected: Vec<_> =
                    [root].into_iter().chain(version.split('/')).chain([kind.as_str()]).collect();
                prop_assert_eq!(parts(&all), expected);
            }
        }

        #[test]
        fn query_has_only_given_parameters(first in name(), second in name()) {
            let query = Query::default().with_labels(&first).with("container", &second);
            let uri: http::Uri = query.on(&ApiPath::fixed("/api")).parse().expect("a URI");
            let pairs = uri.query().expect("a query").split('&').map(|pair| {
                let (name, value) = pair.split_once('=').expect("a value");
                (name, percent_decode_str(value).decode_utf8().expect("UTF-8").into_owned())
            });
            let pairs: Vec<_> = pairs.collect();
            prop_assert_eq!(pairs, [("labelSelector", first), ("container", second)]);
        }
    }

    #[test]
    fn path_accepts_every_valid_name() {
        let roles = CollectionPath::new("rbac.authorization.k8s.io/v1", None, "clusterroles");
        let role = roles.expect("a path").object("system:node").expect("a path");
        assert_eq!(role.as_str(), "/apis/rbac.authorization.k8s.io/v1/clusterroles/system%3Anode");
        let pods = CollectionPath::new("v1", Some("shop#old"), "pods").expect("a path");
        let path = pods.object("web").expect("a path");
        assert_eq!(path.as_str(), "/api/v1/namespaces/shop%23old/pods/web");
    }

    #[test]
    fn path_is_rejected_when_name_is_invalid() {
        let pods = CollectionPath::fixed("/api/v1/namespaces/shop/pods");
        let error = |name: &str| pods.object(name).expect_err(name).to_string();
        assert_eq!(error(""), "an object needs metadata.name");
        for name in [".", "..", "a/b", "../../configmaps", "%2e%2e"] {
            assert!(error(name).starts_with(&format!("invalid metadata.name '{name}': ")));
        }
        for namespace in ["", "..", "shop/configmaps?x="] {
            assert!(CollectionPath::new("v1", Some(namespace), "pods").is_err(), "{namespace}");
        }
        for version in ["", "/", "apps/", "/v1", "v1/namespaces/shop"] {
            assert!(CollectionPath::new(version, None, "pods").is_err(), "{version}");
        }
    }

    #[test]
    fn field_selector_matches_whole_value() {
        let selector = field_is("metadata.name", "a,b!=c").expect("a selector");
        assert_eq!(selector, "metadata.name=a\\,b!\\=c");
        assert!(field_is("spec.nodeName", "").is_err());
    }
}
