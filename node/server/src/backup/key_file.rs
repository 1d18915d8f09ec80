//! Finds the secrets in a key file. A key is one line, or a whole block from `-----BEGIN` to `-----END`.

pub(super) const KEY_CHARS_MIN: usize = 32;
/// Words in the first line of a block that holds no secret.
const PUBLIC_LABELS: [&str; 6] = ["PUBLIC", "CERTIFICATE", "PARAMETERS", "SIGNATURE", "CRL", "PKCS7"];

/// The keys of a file.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct KeyFile {
    /// The keys that may encrypt, in the file's order.
    pub(super) secrets: Vec<String>,
    /// All lines. They may decrypt, because 0.8.0 took any first line as its key.
    pub(super) lines: Vec<String>,
}

impl KeyFile {
    /// Returns `None` if the file is empty or has a short key. A file of long public lines has no secrets but is
    /// valid, so that its node starts and its backups can be read.
    pub(super) fn parse(text: &str) -> Option<Self> {
        let lines = text.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#'));
        let lines: Vec<_> = lines.map(str::to_owned).collect();
        let (mut secrets, mut rest) = (Vec::new(), lines.as_slice());
        while let Some(first) = rest.first() {
            let mut last = 0;
            if is_boundary(first, "BEGIN") {
                // A truncated block may hold only the constant start of its format.
                let Some(end) = rest.iter().position(|line| is_boundary(line, "END")) else { break };
                let is_secret = !has_public_label(first) && rest[1..end].concat().len() >= KEY_CHARS_MIN;
                secrets.extend(is_secret.then(|| rest[..=end].concat()));
                last = end;
            } else if !is_public_line(first) {
                secrets.push(first.clone());
            }
            rest = &rest[last + 1..];
        }
        let keys = if secrets.is_empty() { &lines } else { &secrets };
        let is_valid = !keys.is_empty() && keys.iter().all(|key| key.len() >= KEY_CHARS_MIN);
        is_valid.then_some(Self { secrets, lines })
    }
}

fn is_boundary(line: &str, word: &str) -> bool {
    let label = line.trim_matches(['-', ' ']);
    line.starts_with("----") && label.starts_with(word) && !label.contains("----")
}

fn has_public_label(line: &str) -> bool {
    let label = line.trim_start_matches('-').split('-').next().unwrap_or_default();
    line.starts_with("----") && PUBLIC_LABELS.iter().any(|word| label.contains(word))
}

/// True for a public key of SSH or age, a public block on one line, and the end of a block.
fn is_public_line(line: &str) -> bool {
    let words: Vec<_> = line.split_whitespace().collect();
    let is_ssh_type = |word: &str| ["ssh-", "ecdsa-", "sk-"].iter().any(|start| word.starts_with(start));
    words.windows(2).any(|pair| is_ssh_type(pair[0]) && pair[1].starts_with("AAAA"))
        || words.iter().any(|word| word.starts_with("age1") && word.len() >= 62)
        || has_public_label(line)
        || is_boundary(line, "END")
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::Config;

    use super::*;

    fn block(label: &str, body: &str) -> String {
        format!("-----BEGIN {label}-----\n{body}\n-----END {label}-----\n")
    }

    proptest! {
        #![proptest_config(Config { failure_persistence: None, ..Config::default() })]

        #[test]
        fn every_file_of_long_lines_is_valid_and_keeps_them(
            lines in prop::collection::vec("(-----BEGIN |-----END |ssh-rsa AAAA|)(PUBLIC)?[aé]{32}(-----)?", 1..6),
        ) {
            prop_assert_eq!(KeyFile::parse(&lines.join("\n")).unwrap().lines, lines);
        }

        #[test]
        fn private_block_is_one_key_with_any_line_ending(
            label in "(OPENSSH |RSA |)PRIVATE KEY|OpenVPN Static key V1", body in "[A-Z]{64}\n[A-Z]{1,64}",
            end in "\r?\n", other in "[0-9a-f]{32}",
        ) {
            let (private, public) = (block(&label, &body), block("CERTIFICATE", &body));
            let (text, key) = (format!("{public}{private}{other}").replace('\n', &end), private.replace('\n', ""));
            prop_assert_eq!(KeyFile::parse(&text).unwrap().secrets, [key.clone(), other]);
            prop_assert_eq!(KeyFile::parse(&key).unwrap().secrets, [key]);
        }
    }

    #[test]
    fn public_text_is_no_secret() {
        let body = "q".repeat(58);
        for text in [
            format!("ssh-ed25519 AAAA{body} ann@host"),
            format!("host ecdsa-sha2-nistp256 AAAA{body}"),
            format!("Public key: age1{body}"),
            format!("-----BEGIN OPENSSH PRIVATE KEY-----\n{body}"),
            block("OPENSSH PRIVATE KEY", ""),
            block("CERTIFICATE REQUEST", &body),
            block("PUBLIC KEY", &body).replace('\n', ""),
        ] {
            assert!(KeyFile::parse(&text).unwrap().secrets.is_empty(), "{text}");
        }
    }
}
