//! Quotes the words of commands that a program prints for the user to copy.

/// Returns the text as one word of a shell command. It gets quotes only if it needs them.
pub fn shell_word(text: &str) -> String {
    let is_plain = text.chars().all(|c| c.is_alphanumeric() || "-_./:=".contains(c));
    if is_plain && !text.is_empty() { text.to_owned() } else { format!("'{}'", text.replace('\'', r"'\''")) }
}
