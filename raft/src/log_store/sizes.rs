//! Tracks the approximate size of a group's log by index range.
//!
//! Sizes are kept per piece of about 1 MiB, which needs little memory. A partly removed piece keeps its full size, so
//! the log is never underestimated. It is overestimated by at most one piece at its start, and one per truncation.
//! Truncations happen only after a leader change.

use std::collections::VecDeque;

/// Target size of a piece. A larger entry forms a piece of its own.
const PIECE_BYTES: u64 = 1 << 20;

/// The entries with `begin <= index < end`.
#[derive(Clone, Copy, prost::Message)]
struct Piece {
    #[prost(uint64, tag = "1")]
    begin: u64,
    #[prost(uint64, tag = "2")]
    end: u64,
    #[prost(uint64, tag = "3")]
    size_bytes: u64,
}

/// The sizes, stored whenever a new piece starts, because RocksDB's own estimates omit blob files.
#[derive(prost::Message)]
pub(crate) struct StoredSizes {
    #[prost(message, repeated, tag = "1")]
    pieces: Vec<Piece>,
}

#[derive(Debug, Default)]
pub(crate) struct Sizes {
    /// Non-empty pieces, in log order.
    pieces: VecDeque<Piece>,
}

impl Sizes {
    /// Builds the pieces of an existing log. `size` estimates the size of an index range that `stored` does not cover.
    pub(crate) fn load<E>(
        stored: StoredSizes,
        begin: u64,
        end: u64,
        size: &dyn Fn(u64, u64) -> Result<u64, E>,
    ) -> Result<Self, E> {
        let mut sizes = Sizes { pieces: stored.pieces.into() };
        sizes.truncate_from(end);
        sizes.purge_before(begin);
        let begin = sizes.pieces.back().map_or(begin, |last| last.end);
        if begin < end {
            sizes.split(Piece { begin, end, size_bytes: size(begin, end)? }, size)?;
        }
        Ok(sizes)
    }

    pub(crate) fn stored(&self) -> StoredSizes {
        StoredSizes { pieces: self.pieces.iter().copied().collect() }
    }

    /// The number of pieces.
    pub(crate) fn len(&self) -> usize {
        self.pieces.len()
    }

    /// Bisects a range until each half fits in a piece.
    fn split<E>(&mut self, piece: Piece, size: &dyn Fn(u64, u64) -> Result<u64, E>) -> Result<(), E> {
        let Piece { begin, end, size_bytes } = piece;
        if size_bytes <= PIECE_BYTES || end - begin == 1 {
            self.pieces.push_back(piece);
            return Ok(());
        }
        let middle = begin + (end - begin) / 2;
        for (begin, end) in [(begin, middle), (middle, end)] {
            self.split(Piece { begin, end, size_bytes: size(begin, end)? }, size)?;
        }
        Ok(())
    }

    /// Records an appended entry.
    pub(crate) fn push(&mut self, index: u64, size_bytes: u64) {
        match self.pieces.back_mut() {
            Some(last) if last.end == index && last.size_bytes + size_bytes <= PIECE_BYTES => {
                last.end += 1;
                last.size_bytes += size_bytes;
            }
            _ => self.pieces.push_back(Piece { begin: index, end: index + 1, size_bytes }),
        }
    }

    /// Records the removal of all entries from `next` on.
    pub(crate) fn truncate_from(&mut self, next: u64) {
        while self.pieces.pop_back_if(|last| last.begin >= next).is_some() {}
        if let Some(last) = self.pieces.back_mut() {
            last.end = last.end.min(next);
        }
    }

    /// Records the removal of all entries before `begin`.
    pub(crate) fn purge_before(&mut self, begin: u64) {
        while self.pieces.pop_front_if(|first| first.end <= begin).is_some() {}
        if let Some(first) = self.pieces.front_mut() {
            first.begin = first.begin.max(begin);
        }
    }

    /// Approximate size of the entries with `from <= index < to`.
    pub(crate) fn between(&self, from: u64, to: u64) -> u64 {
        let newest = self.pieces.iter().rev().skip_while(|piece| piece.begin >= to);
        newest.take_while(|piece| piece.end > from).map(|piece| piece.size_bytes).sum()
    }

    /// Returns the lowest start index such that the entries from there up to `end` fit in about `bytes_max`. Returns
    /// `end` if no entry fits.
    pub(crate) fn first_within(&self, end: u64, bytes_max: u64) -> u64 {
        let mut size_bytes = 0;
        let newest = self.pieces.iter().rev().skip_while(|piece| piece.begin >= end);
        let within = newest.take_while(|piece| {
            size_bytes += piece.size_bytes;
            size_bytes <= bytes_max
        });
        within.last().map_or(end, |piece| piece.begin)
    }
}
