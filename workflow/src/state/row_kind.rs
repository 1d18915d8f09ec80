//! The kinds of rows. The numbers are part of stored keys and are never reused.

/// Generates the released and the working `RowKind`.
macro_rules! row_kinds {
    (
        $($(#[$doc:meta])* $name:ident = $number:literal,)*
        @newer
        $($(#[$newer_doc:meta])* $newer:ident = $newer_number:literal,)*
    ) => {
        /// The kinds of rows. The numbers are part of stored keys and are never reused.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        #[repr(u8)]
        pub enum RowKind {
            $($(#[$doc])* $name = $number,)*
        }

        pub(crate) mod working {
            /// The kinds of rows.
            #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
            #[repr(u8)]
            pub enum RowKind {
                $($(#[$doc])* $name = $number,)*
                $($(#[$newer_doc])* $newer = $newer_number,)*
            }

            impl RowKind {
                pub(crate) fn into_released(self) -> Option<super::RowKind> {
                    match self {
                        $(Self::$name => Some(super::RowKind::$name),)*
                        $(Self::$newer => None,)*
                    }
                }
            }
        }
    };
}

row_kinds! {
    /// The head, whose key is empty, and the input of the run and consumed signals if they are stored separately.
    Head = 1,
    /// A unit.
    Unit = 2,
    /// An item of a `for`.
    Item = 3,
    /// A timer.
    Timer = 4,
    /// A closing.
    Closing = 5,
    /// The compensation list of a closing step.
    UndoList = 6,
    /// The compensation record of a unit.
    Undo = 7,
    /// A handler.
    Handler = 8,
    /// A dispatch.
    HandOver = 9,
    /// A signal.
    Signal = 10,
    /// The first result of a dispatch.
    FirstResult = 11,
    /// The last heartbeat details of a unit.
    Heartbeat = 12,

    @newer
    /// A large payload, by its hash.
    Payload = 13,
    /// The identity of the signal of a running event handler.
    HandlerIdentity = 14,
    /// A durable function.
    Function = 15,
    /// A step that a function has added.
    AddedStep = 16,
    /// A link in the list of a function's results.
    ResultLink = 17,
    /// A scheduled inline step.
    ReadyInline = 18,
    /// An added wait that is open.
    OpenWait = 19,
    /// The step that has published a value.
    Published = 20,
    /// The last correction of the input.
    Correction = 21,
    /// The newest scope that has a step with a given path of names.
    SampledScope = 22,
    /// A late result or a settlement.
    LedgerNote = 23,
    /// A signal that an added wait may return to the buffer.
    TakenSignal = 24,
    /// The first signal that arrived in one millisecond.
    Arrival = 25,
    /// A result that is held behind older signals, or was.
    HeldResult = 26,
    /// The place of a held result in the order of release.
    ReleaseQueue = 27,
    /// An open sleep, or an open wait with a timeout.
    TimedStep = 28,
}
