//! Generates the released and the working event types from one list.
//!
//! ```text
//! Released { field: Type, }                        both enums hold the same struct
//! Grown { field: Type, } + { added: Type, }        the working struct also has `added: Option<Type>`
//! @newer
//! Added { field: Type, }                           only in the working enum
//! ```

macro_rules! events {
    (
        $(
            $(#[$doc:meta])*
            $name:ident { $($(#[$field_doc:meta])* $(#![$attr:meta])? $field:ident: $type:ty,)* }
            $(+ { $($(#[$added_doc:meta])* $added:ident: $added_type:ty,)+ })?
        )*
        @newer
        $($(#[$newer_doc:meta])* $newer:ident $newer_fields:tt)*
    ) => {
        $(list::event_struct! { $(#[$doc])* $name { $($(#[$field_doc])* $(#[$attr])? $field: $type,)* } })*
        list::event_enum! { $($name)* }

        pub(crate) mod working {
            pub use super::json::Recorded;
            use super::*;

            $(list::working_struct! {
                $(#[$doc])* $name { $($(#[$field_doc])* $(#[$attr])? $field: $type,)* }
                $($($(#[$added_doc])* $added: $added_type,)+)?
            })*
            $(list::event_struct! { $(#[$newer_doc])* $newer $newer_fields })*
            list::event_enum! { $($name)* $($newer)* }

            impl From<super::Event> for Event {
                fn from(event: super::Event) -> Self {
                    match event {$(
                        super::Event::$name(super::$name { $($field),* }) => {
                            Self::$name($name { $($field,)* $($($added: None,)+)? })
                        }
                    )*}
                }
            }

            impl Event {
                /// The event without its newer fields, or `None` if its type is newer.
                #[must_use]
                pub fn into_released(self) -> Option<super::Event> {
                    match self {
                        $(Self::$name($name { $($field,)* .. }) => Some(super::$name { $($field),* }.into()),)*
                        $(Self::$newer(_) => None,)*
                    }
                }

                pub(super) fn read(name: &str, fields: &str) -> Result<Option<Self>, serde_json::Error> {
                    Ok(Some(match name {
                        $(stringify!($name) => Self::$name(serde_json::from_str(fields)?),)*
                        $(stringify!($newer) => Self::$newer(serde_json::from_str(fields)?),)*
                        _ => return Ok(None),
                    }))
                }
            }
        }
    };
}

macro_rules! event_struct {
    ($(#[$doc:meta])* $name:ident { $($(#[$field_doc:meta])* $(#![$attr:meta])? $field:ident: $type:ty,)* }) => {
        $(#[$doc])*
        #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
        #[serde(deny_unknown_fields)]
        pub struct $name {
            $($(#[$field_doc])* $(#[$attr])? pub $field: $type,)*
        }
    };
}

macro_rules! working_struct {
    ($(#[$doc:meta])* $name:ident $fields:tt) => {
        pub use super::$name;
    };
    ($(#[$doc:meta])* $name:ident { $($fields:tt)* } $($(#[$added_doc:meta])* $added:ident: $type:ty,)+) => {
        list::event_struct! {
            $(#[$doc])*
            $name {
                $($fields)*
                $(
                    $(#[$added_doc])*
                    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "json::present")]
                    $added: Option<$type>,
                )+
            }
        }
    };
}

macro_rules! event_enum {
    ($($name:ident)*) => {
        /// An event of any type.
        #[derive(Clone, Debug, PartialEq, Serialize)]
        #[serde(tag = "type")]
        #[allow(missing_docs)] // each variant is documented at its struct
        pub enum Event {
            $($name($name),)*
        }

        $(impl From<$name> for Event {
            fn from(event: $name) -> Self {
                Self::$name(event)
            }
        })*

        impl Event {
            /// The names of all event types.
            pub const TYPES: &'static [&'static str] = &[$(stringify!($name)),*];

            /// The name of the event's type.
            #[must_use]
            pub fn name(&self) -> &'static str {
                match self { $(Self::$name(_) => stringify!($name),)* }
            }
        }
    };
}

pub(super) use {event_enum, event_struct, events, working_struct};
