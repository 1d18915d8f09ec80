//! Migrations and previews.

mod driver;
mod previews;
mod properties;
mod rules;
