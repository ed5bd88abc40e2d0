//! Rust source files as tokens: which parts ship, and where functions and modules are.
//!
//! Uses tokens instead of a syntax tree, so that the rules also apply inside macros.

use std::{
    collections::BTreeMap,
    fs, io,
    path::{Path, PathBuf},
    sync::{Arc, OnceLock},
};

use parking_lot::Mutex;
use proc_macro2::{Delimiter, Spacing, Span, TokenStream, TokenTree};

/// The tokens of the attribute that keeps an item out of programs.
pub const CFG_TEST: [&str; 7] = ["#", "[", "cfg", "(", "test", ")", "]"];

/// A word, a literal with its quotes, a bracket, `::`, or one character of other punctuation.
#[derive(Clone, Debug)]
pub struct Token {
    /// As it is written.
    pub text: String,
    /// Counted from 1.
    pub line: usize,
    /// The number of brackets around it.
    depth: usize,
}

/// One source file.
#[derive(Clone, Debug)]
pub struct Source {
    /// Its path, as it was found.
    pub path: PathBuf,
    /// Its text.
    pub text: String,
    tokens: Arc<OnceLock<Vec<Token>>>,
}

impl Source {
    /// Reads a file. A process parses each text once, however often it is read.
    pub fn read(path: &Path) -> io::Result<Self> {
        static PARSED: Mutex<BTreeMap<String, Arc<OnceLock<Vec<Token>>>>> = Mutex::new(BTreeMap::new());
        let text = fs::read_to_string(path)?;
        let tokens = Arc::clone(PARSED.lock().entry(text.clone()).or_default());
        Ok(Self { path: path.into(), text, tokens })
    }

    /// Takes a text for the file at `path`.
    pub fn new(path: impl Into<PathBuf>, text: impl Into<String>) -> Self {
        Self { path: path.into(), text: text.into(), tokens: Arc::default() }
    }

    /// Its tokens. There are none if its brackets or quotes do not match, which the compiler reports.
    pub fn tokens(&self) -> &[Token] {
        self.tokens.get_or_init(|| {
            let mut tokens = Vec::new();
            flatten(self.text.parse().unwrap_or_default(), 0, &mut tokens);
            tokens
        })
    }

    /// Whether it begins with a `//!` header.
    pub fn has_header(&self) -> bool {
        self.text.trim_start().starts_with("//!")
    }

    /// Returns the tokens that ship, and the items under `#[cfg(test)]`.
    pub fn split_tests(&self) -> (Vec<Token>, Vec<Vec<Token>>) {
        let (mut shipped, mut tests) = (self.tokens().to_vec(), Vec::new());
        while let Some(start) = { find(&shipped, &CFG_TEST).next() } {
            let test = start..start + item(&shipped[start..]).len();
            tests.push(shipped.drain(test).collect());
        }
        (shipped, tests)
    }

    /// The possible files of the modules that are declared under `#[cfg(test)]`.
    pub fn test_modules(&self) -> Vec<PathBuf> {
        let tests = if self.text.contains("cfg(test)") { self.split_tests().1 } else { Vec::new() };
        let modules = tests.iter().filter_map(|test| match test.as_slice() {
            [.., keyword, name, end] if keyword.text == "mod" && end.text == ";" => Some((test, name)),
            _ => None,
        });
        let places = modules.flat_map(|(test, name)| match find(test, &["[", "path", "="]).next() {
            Some(at) => vec![self.path.with_file_name(test[at + 3].text.trim_matches('"'))],
            None => self.module_places(&name.text).to_vec(),
        });
        places.collect()
    }

    /// The two possible files of a module that is declared here without `#[path]`.
    pub fn module_places(&self, name: &str) -> [PathBuf; 2] {
        let owns_folder = ["mod.rs", "lib.rs", "main.rs"].iter().any(|file| self.path.ends_with(file));
        let folder = if owns_folder { self.path.with_file_name("") } else { self.path.with_extension("") };
        [folder.join(format!("{name}.rs")), folder.join(name).join("mod.rs")]
    }
}

fn flatten(stream: TokenStream, depth: usize, tokens: &mut Vec<Token>) {
    let token = |text, span: Span| Token { text, line: span.start().line, depth };
    let is_colon = |tree: &TokenTree| matches!(tree, TokenTree::Punct(mark) if mark.as_char() == ':');
    let mut trees = stream.into_iter().peekable();
    while let Some(tree) = trees.next() {
        match &tree {
            TokenTree::Group(group) => {
                let (open, close) = match group.delimiter() {
                    Delimiter::Brace => ("{", "}"),
                    Delimiter::Bracket => ("[", "]"),
                    Delimiter::Parenthesis | Delimiter::None => ("(", ")"),
                };
                tokens.push(token(open.into(), group.span_open()));
                flatten(group.stream(), depth + 1, tokens);
                tokens.push(token(close.into(), group.span_close()));
            }
            TokenTree::Punct(mark) if is_colon(&tree) && mark.spacing() == Spacing::Joint => {
                let text = if trees.next_if(is_colon).is_some() { "::" } else { ":" };
                tokens.push(token(text.into(), mark.span()));
            }
            _ => tokens.push(token(tree.to_string(), tree.span())),
        }
    }
}

/// Every index at which `pattern` starts.
pub fn find(tokens: &[Token], pattern: &[&str]) -> impl Iterator<Item = usize> {
    let is_match =
        move |window: &[Token]| window.iter().zip(pattern).all(|(token, text)| token.text == *text);
    tokens.windows(pattern.len()).enumerate().filter_map(move |(at, window)| is_match(window).then_some(at))
}

/// The item at the start of `tokens`: through its `;` or its body, but never beyond the brackets around it.
fn item(tokens: &[Token]) -> &[Token] {
    let depth = tokens[0].depth;
    let ends =
        |token: &Token| token.depth < depth || token.depth == depth && matches!(&*token.text, ";" | "}");
    let end = tokens.iter().position(ends).unwrap_or(tokens.len() - 1);
    &tokens[..if tokens[end].depth < depth { end } else { end + 1 }]
}

/// The names of all functions with a body.
pub fn function_names(tokens: &[Token]) -> Vec<String> {
    let all = find(tokens, &["fn"]).map(|at| item(&tokens[at..]));
    // `fn(u8)` is a type.
    let with_body = all.filter(|item| item[1].text != "(" && item[item.len() - 1].text == "}");
    with_body.map(|item| item[1].text.clone()).collect()
}

/// The repository's folder.
pub fn repository() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("the package is in the repository").to_path_buf()
}

/// Every file under `folder` whose name ends with one of `endings`, in order of path. Build output, installed packages
/// and hidden folders are passed over.
pub fn files(folder: &Path, endings: &[&str]) -> io::Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    let mut folders = vec![folder.to_path_buf()];
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(&folder)? {
            let entry = entry?;
            let (path, name) = (entry.path(), entry.file_name().to_string_lossy().into_owned());
            let skipped =
                name.starts_with('.') || matches!(name.as_str(), "target" | "node_modules" | "data");
            if entry.file_type()?.is_dir() {
                if !skipped {
                    folders.push(path);
                }
            } else if endings.iter().any(|ending| name.ends_with(ending)) {
                found.push(path);
            }
        }
    }
    found.sort();
    Ok(found)
}

#[test]
fn comments_and_literals_are_not_code() {
    let text = "let a = \"fn x() {\"; // fn y() {\n/* { /* nested */ { */ let c = '{'; r#\"}\"#; loop {}";
    let source = Source::new("x.rs", text);
    let lines = |word| find(source.tokens(), &[word]).map(|at| source.tokens()[at].line).collect::<Vec<_>>();
    assert_eq!(["{", "fn", "loop"].map(lines), [vec![2], vec![], vec![2]]);
}

#[test]
fn only_functions_with_a_body_are_found() {
    let text = "pub async fn one<T: Fn(u8) -> u8>(x: [u8; 3]) -> T\nwhere T: Copy {\n  a\n}\n\
                trait A { fn two(&self); fn three() {} }\ntype F = fn (u8) -> u8;\nm! { fn four(a in b) {} }";
    assert_eq!(function_names(Source::new("x.rs", text).tokens()), ["one", "three", "four"]);
}

#[test]
fn what_stands_under_cfg_test_does_not_ship() {
    let text = "fn a() {}\n#[cfg(test)]\nuse b::c;\n#[cfg(test)]\nmod tests {\n fn t() {}\n}\nfn z() {}\n";
    let source = Source::new("x.rs", text);
    assert_eq!(function_names(&source.split_tests().0), ["a", "z"]);
}

#[test]
fn modules_of_tests_are_found_where_cargo_finds_them() {
    let text = "#[cfg(test)]\nmod tests { mod inner; }\n#[cfg(test)]\npub(crate) mod story;\nmod real;";
    let at = |path: &str| Source::new(path, text).test_modules();
    assert_eq!(at("a/mod.rs"), [Path::new("a/story.rs"), Path::new("a/story/mod.rs")]);
    assert_eq!(at("a/b.rs")[0], Path::new("a/b/story.rs"));
    let elsewhere = "#[cfg(test)]\n#[path = \"b_tests.rs\"]\nmod tests;";
    assert_eq!(Source::new("a/b.rs", elsewhere).test_modules(), [Path::new("a/b_tests.rs")]);
}
