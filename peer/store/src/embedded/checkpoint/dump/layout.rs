//! Decides which value of a dumped row belongs to which of AtomJump's columns.
//!
//! Names decide where the dump has them. Otherwise the row must fit a layout that AtomJump has had: its releases and
//! its plugins append their columns.

use super::super::{format::Table, values::Value};

/// What to do about a row whose columns cannot be told.
const WITH_NAMES: &str = "make the dump again with --complete-insert, which writes the names of the columns";

/// The names of a table's columns in a dump.
#[derive(Clone, Debug)]
pub struct Columns {
    /// For each value of a row, its place in [`Table::columns`], if AtomJump has that column.
    pub places: Vec<Option<usize>>,
    /// The names that AtomJump does not have.
    pub unknown: Vec<String>,
}

impl Columns {
    /// Matches `names`, which are in lower case. `None`: it is another application's table of the same name.
    pub fn of(table: Table, names: Vec<String>) -> Result<Option<Self>, String> {
        let mut columns = Self { places: Vec::new(), unknown: Vec::new() };
        for name in names {
            let place = table.columns().iter().position(|known| *known == name);
            if place.is_none() {
                columns.unknown.push(name);
            } else if columns.places.contains(&place) {
                return Err(format!("column {name} of {} is there twice", table.name()));
            }
            columns.places.push(place);
        }
        Ok(columns.places.iter().any(Option::is_some).then_some(columns))
    }

    /// The row's values in the order of [`Table::columns`].
    pub fn arrange(&self, table: Table, row: Vec<Option<Value>>) -> Result<Vec<Value>, String> {
        if row.len() != self.places.len() {
            let (table, values, columns) = (table.name(), row.len(), self.places.len());
            return Err(format!("a row of {table} has {values} values for {columns} columns: {WITH_NAMES}"));
        }
        let mut values = vec![Value::Null; table.columns().len()];
        for (value, place) in row.into_iter().zip(&self.places) {
            if let Some(place) = *place {
                values[place] = value.ok_or_else(|| no_literal(table.columns()[place]))?;
            }
        }
        Ok(values)
    }
}

/// The values of a row without names in the order of [`Table::columns`], and a warning if it is not certain.
pub fn arrange_by_position(
    table: Table,
    mut row: Vec<Option<Value>>,
) -> Result<(Vec<Value>, Option<String>), String> {
    let (names, table_name) = (table.columns(), table.name());
    let unknown = |cause: String| {
        format!(
            "{table_name} has a layout that is not known, and the dump has no column names ({cause}): {WITH_NAMES}"
        )
    };
    if row.len() < oldest_width(table) {
        return Err(unknown(format!("a row has {} values, not {}", row.len(), names.len())));
    }
    // The only column that AtomJump has added in front.
    if table == Table::Subscription && row.len() < names.len() {
        row.insert(0, Some(Value::Null));
    }
    let extra = row.split_off(names.len().min(row.len()));
    let mut values = Vec::with_capacity(names.len());
    for (at, (value, name)) in row.into_iter().zip(names).enumerate() {
        let value = value.ok_or_else(|| no_literal(name))?;
        if !fits(name, &value) {
            return Err(unknown(format!("value {} of a row does not look like {name}", at + 1)));
        }
        values.push(value);
    }
    values.resize(names.len(), Value::Null);
    if extra.iter().flatten().any(|value| is_displaced(table, &values, value)) {
        return Err(unknown("a plugin's column seems to stand before one of AtomJump's".to_owned()));
    }
    let warning = if !extra.is_empty() {
        let known = names.len();
        Some(format!(
            "{table_name} has more than AtomJump's {known} columns; the last {} were skipped",
            extra.len()
        ))
    } else if table == Table::Forum && may_be_swapped(&values) {
        Some(format!(
            "the dump has no column names, so value 7 of tbl_layer was read as the subscribers' domain, and value 8 as \
             the title; if that is wrong, {WITH_NAMES}"
        ))
    } else {
        None
    };
    Ok((values, warning))
}

fn no_literal(column: &str) -> String {
    format!("a value of {column} that is no plain literal")
}

/// How many columns the table has in AtomJump's `db/atomjump-loop-shell.sql`, before its `ALTER TABLE`s.
fn oldest_width(table: Table) -> usize {
    match table {
        Table::Forum => 6,
        Table::Subscription => 4,
        Table::User => 11,
        Table::Session => 0,
        Table::Message => 18,
    }
}

/// Whether the column could hold the value. AtomJump's names begin with the column's type.
fn fits(column: &str, value: &Value) -> bool {
    let text = match value {
        Value::Null => return true,
        Value::Number(_) => return matches!(&column[..4], "int_" | "dec_" | "flt_"),
        Value::Bytes(text) => text.as_slice(),
    };
    match (column, &column[..4]) {
        // Tools that quote every value write numbers as strings.
        (_, "int_" | "dec_" | "flt_") => text.iter().all(|byte| b"0123456789+-.eE".contains(byte)),
        (_, "date") => matches!(text, [_, _, _, _, b'-', _, _, b'-', ..]),
        (_, "enm_") => text.iter().all(|byte| byte.is_ascii_lowercase() || *byte == b'-'),
        ("var_subscribers_limit", _) => text.is_empty() || is_domain(text),
        // Plugins keep their settings as JSON in columns of tbl_layer.
        ("var_title" | "var_username", _) => !is_date(text) && !text.starts_with(b"{\""),
        ("var_last_ip" | "var_ip", _) => !text.contains(&b'@'),
        ("passcode" | "var_public_code" | "var_pass", _) => !text.contains(&b' '),
        _ => true,
    }
}

fn is_date(text: &[u8]) -> bool {
    matches!(text, [_, _, _, _, b'-', _, _, b'-', _, _, b' ', _, _, b':', _, _, b':', _, _])
}

fn is_domain(text: &[u8]) -> bool {
    let text = text.trim_ascii();
    text == b"localhost" || (text.contains(&b'.') && !text.iter().any(|byte| b" {\"".contains(byte)))
}

fn text_of<'a>(table: Table, values: &'a [Value], column: &str) -> &'a [u8] {
    match table.columns().iter().zip(values).find(|(name, _)| **name == column) {
        Some((_, Value::Bytes(text))) => text,
        _ => &[],
    }
}

/// Whether a surplus value looks like that of AtomJump's last column, which is empty.
fn is_displaced(table: Table, values: &[Value], surplus: &Value) -> bool {
    let (Some(Value::Null), Value::Bytes(surplus)) = (values.last(), surplus) else { return false };
    match table {
        Table::Forum => is_date(surplus),
        // A message's text begins with its author's name.
        Table::Message => {
            let rest = text_of(table, values, "var_shouted").strip_prefix(surplus.as_slice());
            rest.is_some_and(|rest| rest.starts_with(b":"))
        }
        Table::Subscription | Table::User | Table::Session => false,
    }
}

/// Whether the row would look the same if the title came before the subscribers' domain.
fn may_be_swapped(forum: &[Value]) -> bool {
    let [domain, title] =
        ["var_subscribers_limit", "var_title"].map(|name| text_of(Table::Forum, forum, name));
    is_domain(title) || (title.is_empty() && !domain.is_empty())
}
