//! Reads certificates from PEM files. A file is either loaded completely or refused. Errors name the file but never
//! include its contents.

use std::path::{Path, PathBuf};

use rustls::RootCertStore;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;

use crate::util::read_bytes;

/// The labels of PEM sections whose certificates rustls would silently skip, each with the command that converts such a
/// file.
const OTHER_FORMATS: [(&str, &str); 3] = [
    ("TRUSTED CERTIFICATE", "openssl x509 -in FILE"),
    ("X509 CERTIFICATE", "openssl x509 -in FILE"),
    ("PKCS7", "openssl pkcs7 -print_certs -in FILE"),
];

/// Reads a PEM file in the form that rustls expects.
pub(super) fn read(path: &Path) -> Result<String, String> {
    let bytes = read_bytes(path)?;
    // Detect binary formats. A DER certificate starts with two nested sequences. A DER key or a PKCS #12 file starts
    // with a sequence and a version.
    let is_der = |start: &[u8]| matches!(start, [0x30, 0x82, _, _, 0x30, 0x81 | 0x82] | [0x30, 0x82, _, _, 2, 1]);
    if bytes.windows(6).any(is_der) {
        let advice = "convert it to PEM with `openssl x509`, `openssl pkey` or `openssl pkcs12`";
        return Err(format!("{} contains binary DER or PKCS #12 data; {advice}", path.display()));
    }
    Ok(normalize(&bytes))
}

/// Moves each `-----BEGIN` marker to the start of its line, because rustls silently skips a section otherwise. The
/// usual causes are a byte order mark, indentation, and a concatenated file that had no final newline.
///
/// Non-ASCII and zero bytes are dropped, because PEM is ASCII. This also handles UTF-16, and comments in any encoding.
fn normalize(bytes: &[u8]) -> String {
    let ascii: String = bytes.iter().filter(|byte| (1..0x80).contains(*byte)).map(|byte| char::from(*byte)).collect();
    let lines = ascii.split(['\r', '\n']).map(str::trim).filter(|line| !line.starts_with('#'));
    let parts = lines.flat_map(|line| match line.split_once("-----BEGIN") {
        Some((end, rest)) if end.trim_end().ends_with("-----") => [end.trim_end(), "\n-----BEGIN", rest, "\n"],
        _ => [line, "\n", "", ""],
    });
    parts.collect()
}

/// Reads the certificates of a file, which must have at least one.
pub(super) fn certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, String> {
    let invalid = |cause| format!("{} is not a valid certificate file in PEM format: {cause}", path.display());
    parse(&read(path)?).map_err(invalid)
}

fn parse(text: &str) -> Result<Vec<CertificateDer<'static>>, String> {
    let upper = text.to_ascii_uppercase();
    if let Some((label, command)) = OTHER_FORMATS.iter().find(|(label, _)| upper.contains(&format!("BEGIN {label}"))) {
        return Err(format!("it has a section of type {label}; convert that with `{command}`"));
    }
    let mut all = Vec::new();
    for section in CertificateDer::pem_slice_iter(text.as_bytes()) {
        let is_whole = |der: &[u8]| x509_parser::parse_x509_certificate(der).is_ok_and(|(rest, _)| rest.is_empty());
        let valid = section.ok().filter(|der| is_whole(der));
        all.push(valid.ok_or_else(|| format!("certificate {} is damaged", all.len() + 1))?);
    }
    let is_complete = |marker| upper.matches(&format!("{marker} CERTIFICATE-")).count() == all.len();
    if !is_complete("BEGIN") || !is_complete("END") {
        return Err("a certificate's BEGIN or END line is missing or damaged".to_owned());
    }
    if all.is_empty() { Err("it has no certificate".to_owned()) } else { Ok(all) }
}

/// Makes a trust store of the certificates of a file.
pub(super) fn roots(path: &Path, certificates: &[CertificateDer<'static>]) -> Result<RootCertStore, String> {
    let mut roots = RootCertStore::empty();
    for (number, certificate) in (1..).zip(certificates) {
        let unusable = |error| format!("certificate {number} in {} is not usable as a CA: {error}", path.display());
        roots.add(certificate.clone()).map_err(unusable)?;
    }
    Ok(roots)
}

/// The file that replaces the system's CAs, if any.
pub(super) fn system_file() -> Option<PathBuf> {
    std::env::var_os("SSL_CERT_FILE").filter(|path| !path.is_empty()).map(PathBuf::from)
}

/// The CAs in the file at `path`, or the system's CAs if there is no path. Unusable system CAs are skipped.
pub(super) fn roots_or_system(path: Option<&Path>) -> Result<RootCertStore, String> {
    if let Some(path) = path {
        return roots(path, &certificates(path)?);
    }
    let mut all = rustls_native_certs::load_native_certs().certs;
    // Add the certificates that `rustls_native_certs` missed. It reads the same file, but without our `normalize` step.
    let normalized = system_file().and_then(|path| certificates(&path).ok()).unwrap_or_default();
    let skipped: Vec<_> = normalized.into_iter().filter(|certificate| !all.contains(certificate)).collect();
    all.extend(skipped);
    let mut roots = RootCertStore::empty();
    if roots.add_parsable_certificates(all).0 == 0 {
        tracing::warn!(
            "the system has no CA certificates, so https needs a CA file; install them or set SSL_CERT_FILE"
        );
    }
    Ok(roots)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::Config;

    use super::*;

    static CERTIFICATE: std::sync::LazyLock<String> =
        std::sync::LazyLock::new(|| rcgen::generate_simple_self_signed(["a".to_owned()]).unwrap().cert.pem());

    /// Returns the test certificate in one of the ways in which an editor or tool may save it.
    fn saved(style: u8) -> Vec<u8> {
        let pem = &*CERTIFICATE;
        match style {
            0 => format!("\u{feff}{pem}").into_bytes(),
            1 => pem.replace('\n', "\r\n").into_bytes(),
            2 => pem.trim_end().into(),
            3 => pem.lines().flat_map(|line| ["  ", line, " \n"]).collect::<String>().into_bytes(),
            4 => format!("\u{feff}{pem}").encode_utf16().flat_map(u16::to_le_bytes).collect(),
            5 => [b"Bag Attributes\n    friendlyName: M\xfcller\n", pem.as_bytes()].concat(),
            _ => pem.replace('\n', "\r").into_bytes(),
        }
    }

    proptest! {
        #![proptest_config(Config { failure_persistence: None, ..Config::default() })]

        #[test]
        fn concatenated_files_keep_every_certificate(styles in prop::collection::vec(0..7_u8, 1..5)) {
            let file: Vec<_> = styles.iter().copied().flat_map(saved).collect();
            prop_assert_eq!(parse(&normalize(&file)).map(|all| all.len()), Ok(styles.len()));
        }

        #[test]
        fn damaged_file_is_loaded_completely_or_refused(start in 0..2_000_usize, length in 1..200_usize) {
            let mut file = CERTIFICATE.repeat(3).into_bytes();
            let start = start % (file.len() - length);
            file.drain(start..start + length);
            prop_assert!(parse(&normalize(&file)).map_or(true, |all| all.len() == 3));
        }
    }

    #[test]
    fn commented_out_certificate_is_not_loaded() {
        let commented: String = CERTIFICATE.lines().flat_map(|line| ["# ", line, "\n"]).collect();
        assert_eq!(parse(&normalize((commented + &CERTIFICATE).as_bytes())).unwrap().len(), 1);
        assert!(parse(&normalize(format!("#{0}{0}", *CERTIFICATE).as_bytes())).is_err());
    }
}
