//! Migrations and previews.

mod deadlines;
mod driver;
mod previews;
mod properties;
mod rules;
