//! A shrinkable random source: a tape of numbers that is read from the front and yields zeros past its end.
//!
//! Each choice reads the next number, and zero is the simplest choice. A shorter tape, or one with smaller numbers,
//! therefore gives a simpler case, so proptest can shrink a failing case by shrinking its tape.

/// A sequence of numbers and a read position.
#[derive(Clone, Debug)]
pub struct Tape {
    numbers: Vec<u32>,
    at: usize,
}

impl Tape {
    /// Creates a tape that yields `numbers`.
    #[must_use]
    pub fn new(numbers: Vec<u32>) -> Self {
        Self { numbers, at: 0 }
    }

    fn next(&mut self) -> u32 {
        let number = self.numbers.get(self.at).copied().unwrap_or(0);
        self.at += 1;
        number
    }

    /// A number below `end`.
    pub fn below(&mut self, end: usize) -> usize {
        self.next() as usize % end.max(1)
    }

    /// A number from `first` to `last`, inclusive.
    pub fn within(&mut self, first: usize, last: usize) -> usize {
        first + self.below(last - first + 1)
    }

    /// True with a probability of `percent`. False past the end of the tape, unless `percent` is 100.
    pub fn chance(&mut self, percent: usize) -> bool {
        self.below(100) >= 100 - percent
    }

    /// A random element of `all`.
    pub fn pick<T: Clone>(&mut self, all: &[T]) -> T {
        all[self.below(all.len())].clone()
    }
}
