//! The settings of backups.

use std::collections::BTreeMap;
use std::fmt;
use std::path::{Component, PathBuf};
use std::str::FromStr;
use std::time::Duration;

use orbit_actors::internal::DEFAULT_TARGET;
use url::Url;

use super::key::{duration, number, optional, switch};
use super::{Key, Kind, NodeConfig};

/// The `backup.*` keys.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct BackupOptions {
    pub(crate) target: Option<Location>,
    pub(crate) targets: BTreeMap<String, Location>,
    pub(crate) interval: Option<Duration>,
    pub(crate) retention: Duration,
    pub(crate) archive: bool,
    pub(crate) restore_point_interval: Duration,
    pub(crate) rate_bytes: u64,
    pub(crate) policy_revision: u64,
    pub(crate) files: BackupFiles,
}

/// The key, credential and CA files that are used to access backup targets.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct BackupFiles {
    pub key: Option<PathBuf>,
    pub credentials: Option<PathBuf>,
    pub ca: Option<PathBuf>,
}

/// The location of a backup target: a folder or an S3 bucket.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Location {
    /// An absolute path.
    Folder(PathBuf),
    Bucket(Bucket),
}

/// The parts of `s3://NAME/PREFIX?endpoint=URL&region=REGION`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Bucket {
    pub(crate) name: String,
    /// The key prefix within the bucket, percent-encoded.
    pub(crate) prefix: String,
    pub(crate) endpoint: Option<Url>,
    pub(crate) region: Option<String>,
}

pub(super) const BACKUP_KEYS: &[Key<NodeConfig>] = &[
    Key {
        name: "backup.target",
        kind: Kind::Text,
        default: "",
        help: "Folder that all nodes share, or s3://BUCKET/PREFIX?endpoint=URL&region=REGION; turns on backups",
        set: |config, text| {
            let location = Some(text.trim()).filter(|text| !text.is_empty()).map(str::parse);
            location.transpose().map(|location| config.backup.target = location)
        },
    },
    Key {
        name: "backup.targets",
        kind: Kind::List,
        default: "",
        help: "Further targets for manual backups and restores, each as NAME=FOLDER or NAME=URL",
        set: |config, text| targets(text).map(|targets| config.backup.targets = targets),
    },
    Key {
        name: "backup.interval",
        kind: Kind::Text,
        default: "24h",
        help: "Time between automatic full backups, or off",
        set: |config, text| {
            let interval = Some(text).filter(|text| !text.eq_ignore_ascii_case("off")).map(duration);
            interval.transpose().map(|interval| config.backup.interval = interval)
        },
    },
    Key {
        name: "backup.retention",
        kind: Kind::Text,
        default: "7d",
        help: "Pruning keeps the backups that are needed to restore any time within this period",
        set: |config, text| duration(text).map(|retention| config.backup.retention = retention),
    },
    Key {
        name: "backup.archive",
        kind: Kind::Switch,
        default: "true",
        help: "Archive the Raft logs after each backup, which adds restore points",
        set: |config, text| switch(text).map(|on| config.backup.archive = on != Some(false)),
    },
    Key {
        name: "backup.restore_point_interval",
        kind: Kind::Text,
        default: "1m",
        help: "Time between restore points",
        set: |config, text| duration(text).map(|interval| config.backup.restore_point_interval = interval),
    },
    Key {
        name: "backup.rate_bytes",
        kind: Kind::Number,
        default: "33554432",
        help: "Maximum number of bytes that a full backup reads per second",
        set: |config, text| number(text, 1_024, 1 << 40).map(|rate| config.backup.rate_bytes = rate),
    },
    Key {
        name: "backup.policy_revision",
        kind: Kind::Number,
        default: "0",
        help: "Raise it to replace the backup policy that the cluster remembers with this node's settings",
        set: |config, text| number(text, 0, 1 << 40).map(|revision| config.backup.policy_revision = revision),
    },
    Key {
        name: "backup.key_file",
        kind: Kind::Text,
        default: "",
        help: "File of encryption keys, one per line; the first encrypts new files",
        set: |config, text| optional(&mut config.backup.files.key, text),
    },
    Key {
        name: "backup.credentials_file",
        kind: Kind::Text,
        default: "",
        help: "AWS credentials file with one profile; defaults to the AWS_* variables or the machine's role",
        set: |config, text| optional(&mut config.backup.files.credentials, text),
    },
    Key {
        name: "backup.ca",
        kind: Kind::Text,
        default: "",
        help: "CA certificates (PEM file) of an https S3 endpoint; defaults to the system's",
        set: |config, text| optional(&mut config.backup.files.ca, text),
    },
];

fn targets(text: &str) -> Result<BTreeMap<String, Location>, String> {
    let is_name = |name: &str| !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || "-_".contains(c));
    let mut targets = BTreeMap::new();
    for entry in text.split(',').map(str::trim).filter(|entry| !entry.is_empty()) {
        let entry = entry.split_once('=').map(|(name, place)| (name.trim(), place.trim()));
        let (name, place) = entry.filter(|(name, _)| is_name(name)).ok_or("expected NAME=FOLDER or NAME=URL")?;
        if name == DEFAULT_TARGET || targets.insert(name.to_owned(), place.parse()?).is_some() {
            return Err(format!("the name {name:?} is taken; `{DEFAULT_TARGET}` is the name of backup.target"));
        }
    }
    Ok(targets)
}

impl FromStr for Location {
    type Err = String;

    /// Parses a folder path or a URL. Error messages never quote the URL, because it may contain credentials by
    /// mistake.
    fn from_str(text: &str) -> Result<Self, String> {
        if !text.contains("://") {
            return folder(text.into());
        }
        let url = Url::parse(text).map_err(|error| format!("the URL is invalid: {error}"))?;
        match url.scheme() {
            "file" => folder(url.to_file_path().map_err(|()| "a file URL must begin with file:///")?),
            "s3" => bucket(&url).map(Self::Bucket),
            _ => Err("expected a folder or s3://BUCKET/PREFIX; name an S3-compatible server with ?endpoint=URL".into()),
        }
    }
}

fn folder(path: PathBuf) -> Result<Location, String> {
    let mut folder = PathBuf::new();
    for part in std::path::absolute(path).map_err(|error| format!("expected a folder: {error}"))?.components() {
        match part {
            Component::ParentDir => drop(folder.pop()),
            part => folder.push(part),
        }
    }
    Ok(Location::Folder(folder))
}

fn bucket(url: &Url) -> Result<Bucket, String> {
    let has_login = |url: &Url| !url.username().is_empty() || url.password().is_some();
    let name = url.host_str().filter(|_| url.port().is_none());
    let name = name.ok_or("expected s3://BUCKET/PREFIX; name a server with ?endpoint=URL")?.to_owned();
    let mut bucket = Bucket { name, prefix: url.path().trim_matches('/').to_owned(), endpoint: None, region: None };
    for (key, value) in url.query_pairs() {
        match key.to_lowercase().as_str() {
            "region" => bucket.region = Some(value.into_owned()),
            "endpoint" => {
                let endpoint = Url::parse(&value).ok().filter(|url| matches!(url.scheme(), "http" | "https"));
                bucket.endpoint = Some(endpoint.ok_or("the endpoint must be an http or https URL")?);
            }
            _ => return Err("an s3 URL takes only the parameters `endpoint` and `region`".to_owned()),
        }
    }
    if has_login(url) || bucket.endpoint.as_ref().is_some_and(has_login) {
        return Err("the URL must not contain credentials; use backup.credentials_file".to_owned());
    }
    Ok(bucket)
}

impl Location {
    /// The location as text that differs between servers.
    pub(crate) fn with_endpoint(&self) -> String {
        match self {
            Self::Bucket(Bucket { endpoint: Some(endpoint), .. }) => format!("{self}?endpoint={endpoint}"),
            _ => self.to_string(),
        }
    }
}

impl fmt::Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Folder(path) => path.display().fmt(f),
            Self::Bucket(bucket) => write!(f, "s3://{}/{}", bucket.name, bucket.prefix),
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::Config;

    use super::*;

    proptest! {
        #![proptest_config(Config { failure_persistence: None, ..Config::default() })]

        #[test]
        fn backup_location_round_trips_through_its_text_form(text in "(s3://|S3://|file:///|/|)[a-c/.%é ]{0,12}") {
            if let Ok(location) = text.parse::<Location>() && !text.trim_start_matches("file:").contains(['%', ' ']) {
                prop_assert_eq!(location.to_string().parse(), Ok(location));
            }
        }
    }

    #[test]
    fn bucket_url_has_an_endpoint_and_a_region() {
        let Ok(Location::Bucket(bucket)) = "S3://b/x/y/?Endpoint=http://h:9000&region=eu".parse() else { panic!() };
        let endpoint = Url::parse("http://h:9000").ok();
        assert_eq!(bucket, Bucket { name: "b".into(), prefix: "x/y".into(), endpoint, region: Some("eu".into()) });
        assert_eq!("/a/b/../c/.".parse(), Ok(Location::Folder("/a/c".into())));
    }

    #[test]
    fn invalid_target_is_refused_without_quoting_a_secret() {
        let urls = [
            "s3://a:SECRET@b",
            "s3://b?SECRET=1",
            "s3://b?endpoint=http://a:SECRET@h",
            "https://SECRET",
            "s3://h:1",
            "",
        ];
        for url in urls {
            assert!(url.parse::<Location>().is_err_and(|error| !error.contains("SECRET")), "{url}");
        }
        assert!(["default=/a", "a=/a,a=/b", "/a", "a b=/a", "a="].into_iter().all(|text| targets(text).is_err()));
        assert_eq!(targets(" a = /a ,, b=s3://b?region=x").unwrap().len(), 2);
    }
}
