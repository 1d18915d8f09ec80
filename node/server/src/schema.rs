//! The descriptors of the `.proto` files, for code that handles any message or method.

use std::collections::HashMap;
use std::sync::LazyLock;

use prost::Name;
use prost_reflect::{
    DescriptorPool, DynamicMessage, FieldDescriptor, MessageDescriptor, MethodDescriptor, ServiceDescriptor,
};

use crate::error::{Code, Error, Result};

/// The decoded descriptors. Decoding cannot fail, because the build has already compiled them.
static POOL: LazyLock<DescriptorPool> =
    LazyLock::new(|| DescriptorPool::decode(orbit_wire::DESCRIPTORS).unwrap_or_default());

pub(crate) fn descriptor<T: Name>() -> Result<MessageDescriptor> {
    let missing = || Error::new(Code::Internal, format!("{} has no descriptor", T::NAME));
    POOL.get_message_by_name(&T::full_name()).ok_or_else(missing)
}

/// The services for clients and workers.
pub(crate) fn public_services() -> impl Iterator<Item = ServiceDescriptor> {
    POOL.services().filter(|service| orbit_wire::PUBLIC.iter().any(|(file, _)| *file == service.parent_file().name()))
}

/// The fields of all messages of the client API.
pub(crate) fn api_fields() -> impl Iterator<Item = FieldDescriptor> {
    let messages = POOL.all_messages().filter(|message| message.package_name() == "orbit.api.v1");
    messages.flat_map(|message| message.fields().collect::<Vec<_>>())
}

/// The methods of the public services, with their paths.
pub(crate) fn public_methods() -> impl Iterator<Item = (String, MethodDescriptor)> {
    let methods = public_services().flat_map(|service| service.methods().collect::<Vec<_>>());
    methods.map(|method| (format!("/{}/{}", method.parent_service().full_name(), method.name()), method))
}

/// The full names of a method's request and response messages.
pub(crate) fn messages_of(path: &str) -> Option<(String, String)> {
    let (_, method) = public_methods().find(|(known, _)| known == path)?;
    Some((method.input().full_name().to_owned(), method.output().full_name().to_owned()))
}

/// The comment above a field in its `.proto` file, on one line.
pub(crate) fn comment(field: &FieldDescriptor) -> String {
    raw_comment(field).split_whitespace().collect::<Vec<_>>().join(" ")
}

fn raw_comment(field: &FieldDescriptor) -> &'static str {
    static COMMENTS: LazyLock<HashMap<String, String>> = LazyLock::new(|| {
        let mut comments = HashMap::new();
        for field in POOL.all_messages().flat_map(|message| message.fields().collect::<Vec<_>>()) {
            let file = field.parent_file();
            let mut locations = file.file_descriptor_proto().source_code_info.iter().flat_map(|info| &info.location);
            if let Some(location) = locations.find(|location| location.path == field.path()) {
                comments.insert(field.full_name().to_owned(), location.leading_comments().to_owned());
            }
        }
        comments
    });
    COMMENTS.get(field.full_name()).map_or("", String::as_str)
}

/// True if a request must have the field.
pub(crate) fn is_required(field: &FieldDescriptor) -> bool {
    raw_comment(field).contains("Required.")
}

/// Copies a message into a `DynamicMessage`, whose fields can be enumerated.
pub fn reflect<M: Name>(message: &M) -> Result<DynamicMessage> {
    DynamicMessage::decode(descriptor::<M>()?, message.encode_to_vec().as_slice()).map_err(mismatch)
}

pub(crate) fn mismatch(error: prost::DecodeError) -> Error {
    Error::new(Code::Internal, format!("a message and its descriptor differ: {error}"))
}
