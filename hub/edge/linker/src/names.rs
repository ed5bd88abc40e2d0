//! Gives the variables of a compacted script short names.
//!
//! It knows no scopes, so a name gets the same short name everywhere. A script must therefore not use a global variable whose name it
//! also declares somewhere. The names of properties never change.

use std::collections::{HashMap, HashSet};

use crate::tokens::{Tokenizer, is_word};

/// This is what a word is at one place in the script.
#[derive(Clone, Copy, PartialEq)]
enum Role {
    /// It follows `let` or `function`.
    Declaration,
    Variable,
    /// It is a variable and a property at once, as in `{ a, b }`, or it is the field of a class.
    Shorthand,
    /// It is a property, or no word at all.
    Other,
}

/// Shortens every name that `let` or `function` declares, unless it stands for a property too.
pub fn shorten(script: &str) -> String {
    rename(&with_roles(script), |_| true)
}

/// Shortens only names such as `LIMIT_MS` and `isOpen`. Few globals are named so, and ESLint checks that no page declares one of them.
pub fn shorten_compounds(script: &str) -> String {
    rename(&with_roles(script), |name| name.len() > 2 && name.chars().skip(1).any(|c| c.is_ascii_uppercase()))
}

fn rename(tokens: &[(&str, Role)], is_wanted: impl Fn(&str) -> bool) -> String {
    let having = |wanted| tokens.iter().filter(move |(_, role)| *role == wanted).map(|(word, _)| *word);
    let shorthands: HashSet<_> = having(Role::Shorthand).collect();
    let taken: HashSet<_> = tokens.iter().map(|(token, _)| *token).collect();

    let letters = || ('a'..='z').chain('A'..='Z');
    let numbered = (0..).flat_map(|number: u32| letters().map(move |letter| format!("{letter}{number}")));
    let mut free = letters().map(String::from).chain(numbered).filter(|name| !taken.contains(name.as_str()));
    let mut short = HashMap::new();
    for name in having(Role::Declaration).filter(|name| is_wanted(name) && !shorthands.contains(name)) {
        short.entry(name).or_insert_with(|| free.next().expect("the numbers do not end"));
    }

    let renamed = tokens.iter().map(|(token, role)| match short.get(token) {
        Some(name) if *role != Role::Other => name.as_str(),
        _ => token,
    });
    renamed.collect()
}

fn with_roles(script: &str) -> Vec<(&str, Role)> {
    let mut tokenizer = Tokenizer::default();
    let mut tokens = Vec::new();
    // This says for each open bracket whether it began an object, a pattern of one, or a class.
    let mut brackets = Vec::new();
    let mut at = 0;
    while let Some(token) = tokenizer.first(&script[..at], &script[at..]) {
        let before = &script[..at];
        at += token.len();
        if token.starts_with([')', ']', '}']) {
            brackets.pop();
        }
        if token.ends_with(['(', '[', '{']) {
            let begins_block = before.ends_with(')')
                || before.ends_with("=>")
                || matches!(last_word(before), "else" | "try" | "catch" | "finally" | "do");
            brackets.push(token == "{" && !begins_block);
        }
        let is_in_object = brackets.last() == Some(&true);
        let role =
            if token.starts_with(is_word) { role(before, &script[at..], is_in_object) } else { Role::Other };
        tokens.push((token, role));
    }
    tokens
}

/// Returns the role of the word that stands between two pieces of code.
fn role(before: &str, after: &str, is_in_object: bool) -> Role {
    let previous_word = before.strip_suffix(' ').map(last_word);
    // A member of a class follows a semicolon, or the body of a method.
    let is_key = is_in_object
        && (before.ends_with(['{', ',', ';', '}'])
            || matches!(previous_word, Some("get" | "set" | "async" | "static")));
    if matches!(previous_word, Some("let" | "function")) {
        Role::Declaration
    } else if before.ends_with('.') && !before.ends_with("...") {
        Role::Other
    } else if !is_key {
        Role::Variable
    } else if after.starts_with([':', '(']) {
        Role::Other
    } else {
        Role::Shorthand
    }
}

/// Returns the word with which this code ends. It is empty if the code ends with another token.
fn last_word(code: &str) -> &str {
    code.rsplit(|c| !is_word(c)).next().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn variables_are_shortened_and_properties_are_not() {
        for (script, shortened) in [
            ("let one=1;function two(){one++}two(...one)", "let a=1;function b(){a++}b(...a)"),
            ("let one=a.one?.one;b=`one ${one}`+'one'+/one/", "let c=a.one?.one;b=`one ${c}`+'one'+/one/"),
            ("let one={one:one,one(){one()},get one(){}}", "let a={one:a,one(){a()},get one(){}}"),
            ("let one=x?one:{x:[x,one],...one}", "let a=x?a:{x:[x,a],...a}"),
            ("let one,two;x={one};let{two=1}=x", "let one,two;x={one};let{two=1}=x"),
            ("let one=()=>{one()};try{one()}catch{one=fetch}", "let a=()=>{a()};try{a()}catch{a=fetch}"),
            ("let one;try{}finally{one()}do{one()}while(x)", "let a;try{}finally{a()}do{a()}while(x)"),
            (
                "let one;class Entry{one(){one()}one(){}static one(){}}",
                "let a;class Entry{one(){a()}one(){}static one(){}}",
            ),
            ("let one;class B{x=1;one=one}", "let one;class B{x=1;one=one}"),
        ] {
            assert_eq!(shorten(script), shortened);
        }
    }

    #[test]
    fn only_names_of_several_words_are_compounds() {
        let script = "let MAX_MS=1;let one=JSON;function isOpen(){x={MAX_MS:MAX_MS,isOpen:isOpen}}";
        assert_eq!(shorten_compounds(script), "let a=1;let one=JSON;function b(){x={MAX_MS:a,isOpen:b}}");
    }
}
