//! Serialization that omits absent fields in JSON, but keeps them in stored rows.
//!
//! The binary form of rows has no field names, so every field must be present at its position.

macro_rules! sparse {
    ($name:ident { $($always:ident),+ } $($sometimes:ident),+) => {
        impl serde::Serialize for $name {
            fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                use serde::ser::SerializeStruct;
                let all = !serializer.is_human_readable();
                let mut count = [$(stringify!($always)),+].len();
                $(count += usize::from(all || self.$sometimes.is_some());)+
                let mut members = serializer.serialize_struct(stringify!($name), count)?;
                $(members.serialize_field(stringify!($always), &self.$always)?;)+
                $(if all || self.$sometimes.is_some() {
                    members.serialize_field(stringify!($sometimes), &self.$sometimes)?;
                })+
                members.end()
            }
        }
    };
}
pub(crate) use sparse;
