//! Finds the `AWS_*` variables that are set but have no effect on a bucket.

use object_store::ClientConfigKey;
use object_store::aws::AmazonS3ConfigKey as Key;

use crate::config::{BackupFiles, Bucket, Location};

/// Variables that ECS and EKS set by themselves, and that ask for nothing that Orbit does differently.
const HARMLESS: [&str; 2] = ["AWS_EXECUTION_ENV", "AWS_STS_REGIONAL_ENDPOINTS"];
/// The sources of credentials in the order in which `object_store` tries them, with their required and optional keys.
const SOURCES: [(&[Key], &[Key]); 5] = [
    (&[Key::AccessKeyId, Key::SecretAccessKey], &[Key::Token]),
    (&[Key::WebIdentityTokenFile, Key::RoleArn], &[Key::RoleSessionName, Key::StsEndpoint]),
    (&[Key::ContainerCredentialsRelativeUri], &[]),
    (&[Key::ContainerCredentialsFullUri, Key::ContainerAuthorizationTokenFile], &[]),
    (&[], &[Key::MetadataEndpoint, Key::ImdsV1Fallback]),
];

/// A warning that names the variables of this process that a target ignores. It never has their values.
pub fn ignored_variables(location: &Location, files: &BackupFiles) -> Option<String> {
    let Location::Bucket(bucket) = location else { return None };
    let names = std::env::vars_os().filter_map(|(name, _)| name.into_string().ok()).collect();
    let names = ignored(names, bucket, files).join(", ");
    (!names.is_empty())
        .then(|| format!("the backup target {location} ignores {names}; see docs/backup.md#aws-variables"))
}

fn ignored(mut names: Vec<String>, bucket: &Bucket, files: &BackupFiles) -> Vec<String> {
    names.retain(|name| name.starts_with("AWS_") && !HARMLESS.contains(&name.as_str()));
    let key_of = |name: &String| name.to_ascii_lowercase().parse::<Key>().ok();
    let set: Vec<_> = names.iter().filter_map(key_of).collect();
    let used = SOURCES.iter().position(|(required, _)| required.iter().all(|key| set.contains(key)));
    let source_of = |key| SOURCES.iter().position(|keys| keys.0.contains(&key) || keys.1.contains(&key));
    names.retain(|name| match key_of(name) {
        None | Some(Key::Bucket) => true,
        // Orbit brings its own HTTP client.
        Some(Key::Client(key)) => key != ClientConfigKey::DefaultContentType,
        Some(Key::Region | Key::DefaultRegion) => bucket.region.is_some(),
        Some(Key::S3Endpoint) => bucket.endpoint.is_some(),
        Some(Key::Endpoint) => bucket.endpoint.is_some() || set.contains(&Key::S3Endpoint),
        Some(key) => source_of(key).is_some_and(|source| files.credentials.is_some() || Some(source) != used),
    });
    names.sort();
    names
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unknown_overridden_and_incomplete_variables_are_ignored() {
        let bucket = Bucket { name: "b".into(), prefix: String::new(), endpoint: None, region: Some("eu".into()) };
        let names = |text: &str| text.split(' ').map(|name| format!("AWS_{name}")).collect::<Vec<_>>();
        for (read, unread) in [
            ("ENDPOINT_URL EXECUTION_ENV SSE_KMS_KEY_ID", "CA_BUNDLE PROFILE PROXY_URL REGION"),
            ("ACCESS_KEY_ID SECRET_ACCESS_KEY SESSION_TOKEN", "ROLE_ARN WEB_IDENTITY_TOKEN_FILE"),
            ("ROLE_ARN WEB_IDENTITY_TOKEN_FILE", "SESSION_TOKEN"),
            ("ENDPOINT_URL_S3", "CONTAINER_CREDENTIALS_FULL_URI ENDPOINT_URL ROLE_ARN"),
        ] {
            assert_eq!(ignored([names(read), names(unread)].concat(), &bucket, &BackupFiles::default()), names(unread));
        }
    }
}
