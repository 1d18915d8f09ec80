//! Tables without borders, with columns as narrow as their contents.

use comfy_table::{ContentArrangement, Table, presets};
use orbit_server::internal::escape;

use super::Output;

/// Longest text in a cell.
const CELL_MAX: usize = 60;
/// Maximum length of the last cell in a row. It may be longer than other cells, because it does not push any column to
/// the right.
const LAST_MAX: usize = 300;

/// Prints a table, or the sentence `none` if there are no rows.
pub(crate) fn print(output: &mut Output, headings: &[&str], rows: Vec<Vec<String>>, none: &str) {
    if rows.is_empty() {
        return output.line(none);
    }
    for line in lines(headings, rows) {
        output.line(line);
    }
}

/// The lines of a table, including its headings. Empty if there are no rows.
pub(crate) fn lines(headings: &[&str], rows: Vec<Vec<String>>) -> Vec<String> {
    if rows.is_empty() {
        return Vec::new();
    }
    // Omit columns that are empty in every row.
    let used: Vec<usize> =
        (0..headings.len()).filter(|&column| rows.iter().any(|row| !row[column].is_empty())).collect();
    let longest = |column: usize| if column + 1 == headings.len() { LAST_MAX } else { CELL_MAX };
    let pick = |row: &[String]| used.iter().map(|&column| cut(&row[column], longest(column))).collect::<Vec<_>>();
    let mut table = Table::new();
    table.load_style(presets::NOTHING).set_content_arrangement(ContentArrangement::Disabled);
    table.set_header(used.iter().map(|&column| headings[column]));
    table.add_rows(rows.iter().map(|row| pick(row)));
    for column in table.column_iter_mut() {
        column.set_padding((0, 2));
    }
    table.lines().map(|line| line.trim_end().to_owned()).collect()
}

/// Puts a text on one line and truncates it to `longest` characters. It is escaped first, so that column widths match
/// what is printed.
pub(crate) fn cut(text: &str, longest: usize) -> String {
    let text = escape(&text.replace(['\n', '\r', '\t'], " "));
    match text.char_indices().nth(longest) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text,
    }
}
