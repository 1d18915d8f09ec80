//! Variants of the public services whose payloads are JSON text, for tools that would show `bytes` as base64.
//!
//! `string` and `bytes` have the same encoding in protobuf, so a variant needs only its own descriptors. Reflection
//! offers them in the package `….v1.json`, and calls go to the handlers of the original service. This works because
//! every public `bytes` field holds JSON, which is valid UTF-8.

use prost::{DecodeError, Message};
use prost_types::field_descriptor_proto::Type;
use prost_types::{DescriptorProto, FileDescriptorProto, FileDescriptorSet};

/// Moves a qualified name from `….v1` to `….v1.json`.
pub(super) fn in_json_package(name: &str) -> String {
    name.replacen(".v1", ".v1.json", 1)
}

/// Builds the descriptors of the JSON text variants, in which `bytes` fields are strings.
pub(super) fn descriptors() -> Result<FileDescriptorSet, DecodeError> {
    let mut set = FileDescriptorSet::decode(orbit_wire::DESCRIPTORS)?;
    set.file.retain(|file| orbit_wire::PUBLIC.iter().any(|(name, _)| *name == file.name()));
    set.file.iter_mut().for_each(convert_file);
    Ok(set)
}

fn convert_file(file: &mut FileDescriptorProto) {
    for name in file.name.iter_mut().chain(&mut file.dependency) {
        *name = name.replacen("/v1/", "/v1/json/", 1);
    }
    let methods = file.service.iter_mut().flat_map(|service| &mut service.method);
    let types = methods.flat_map(|method| method.input_type.iter_mut().chain(&mut method.output_type));
    for name in types.chain(&mut file.package) {
        *name = in_json_package(name);
    }
    file.message_type.iter_mut().for_each(convert_message);
}

fn convert_message(message: &mut DescriptorProto) {
    for field in &mut message.field {
        field.type_name = field.type_name.as_deref().map(in_json_package);
        if field.r#type() == Type::Bytes {
            field.set_type(Type::String);
        }
    }
    message.nested_type.iter_mut().for_each(convert_message);
}

#[cfg(test)]
mod tests {
    #[test]
    fn every_public_bytes_field_is_documented_as_json() {
        for (name, text) in orbit_wire::PUBLIC {
            let lines: Vec<_> = text.lines().map(str::trim).collect();
            let is_bytes = |line: &str| !line.starts_with("//") && line.split(' ').rev().nth(3) == Some("bytes");
            let fields: Vec<_> = lines.windows(2).filter(|pair| is_bytes(pair[1])).collect();
            assert!(fields.len() > 4, "{name}");
            for pair in fields {
                assert!(pair[0].contains("JSON"), "{name}: {}", pair[1]);
            }
        }
    }
}
