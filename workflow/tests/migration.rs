//! Migrations and previews.

mod deadlines;
mod driver;
mod preview_properties;
mod previews;
mod properties;
mod rules;
