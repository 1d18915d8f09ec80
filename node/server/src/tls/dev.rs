//! A test CA and its certificates, as PEM files in one directory. Existing files are kept.

use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use rcgen::ExtendedKeyUsagePurpose::{ClientAuth, ServerAuth};
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair, KeyUsagePurpose};

use crate::util::{read_text, unix_seconds};

type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;

const CA_DAYS: u64 = 3_650;
const CERTIFICATE_DAYS: u64 = 365;

/// Creates the CA and the node and client certificates. Returns the path of each certificate, and whether it was newly
/// created.
pub fn create(dir: &Path, hosts: &[String], clients: &[String]) -> Result<Vec<(PathBuf, bool)>> {
    let local = [super::PEER_NAME, "localhost", "127.0.0.1", "::1"].map(str::to_owned);
    let mut wanted = vec![("node", [&local, hosts].concat(), vec![ServerAuth, ClientAuth])];
    wanted.extend(clients.iter().map(|name| (name.as_str(), Vec::new(), vec![ClientAuth])));

    let mut ca = params("Orbit test CA", Vec::new(), CA_DAYS)?;
    ca.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    ca.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    std::fs::create_dir_all(dir)?;
    let mut files = vec![write_pair(dir, "ca", |key| Ok(ca.self_signed(key)?.pem()))?];
    let issuer = Issuer::new(ca, KeyPair::from_pem(&read_text(dir.join("ca-key.pem"))?)?);
    for (name, hosts, usages) in wanted {
        let mut leaf = params(name, hosts, CERTIFICATE_DAYS)?;
        (leaf.extended_key_usages, leaf.use_authority_key_identifier_extension) = (usages, true);
        leaf.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        files.push(write_pair(dir, name, |key| Ok(leaf.signed_by(key, &issuer)?.pem()))?);
    }
    Ok(files)
}

fn params(name: &str, hosts: Vec<String>, days: u64) -> Result<CertificateParams> {
    let mut params = CertificateParams::new(hosts)?;
    params.distinguished_name.push(DnType::CommonName, name);
    let now = rcgen::date_time_ymd(1970, 1, 1) + Duration::from_secs(unix_seconds());
    // Backdate the certificate, because other machines' clocks may be behind.
    (params.not_before, params.not_after) = (now - Duration::from_hours(1), now + Duration::from_hours(24 * days));
    params.serial_number = Some(uuid::Uuid::now_v7().as_bytes().to_vec().into());
    Ok(params)
}

/// Writes a key and its certificate unless they exist. A deleted certificate is issued again for the existing key.
fn write_pair(dir: &Path, name: &str, sign: impl FnOnce(&KeyPair) -> Result<String>) -> Result<(PathBuf, bool)> {
    let (cert, key) = (dir.join(format!("{name}.pem")), dir.join(format!("{name}-key.pem")));
    if cert.exists() {
        return Ok((cert, false));
    }
    if !key.exists() {
        let mut file = std::fs::File::options().write(true).create_new(true).mode(0o600).open(&key)?;
        file.write_all(KeyPair::generate()?.serialize_pem().as_bytes())?;
    }
    std::fs::write(&cert, sign(&KeyPair::from_pem(&read_text(&key)?)?)?)?;
    Ok((cert, true))
}
