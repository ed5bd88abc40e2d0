//! Joins ES modules into one script, so that a page loads in one round trip and `cargo` alone builds a hub.
//!
//! It knows two forms: `import { a, b } from './x.js';` and `export` before a `const`, `function` or `class`, both at the start of a
//! line. Each module keeps a scope of its own. The sources are ours, so anything else is a panic that the first test shows.

use std::fmt::Write;

/// The `entries` and all that they import, each module behind its imports.
pub fn link(modules: &[(&str, &str)], entries: &[&str]) -> String {
    let mut linker = Linker { modules, linked: Vec::new(), importers: Vec::new(), script: String::new() };
    for entry in entries {
        linker.add(entry);
    }
    linker.script
}

/// Drops indentation, empty lines, type casts, and comments that have their lines to themselves.
pub fn strip(source: &str) -> String {
    let (mut stripped, mut is_in_comment) = (String::new(), false);
    for line in source.lines().map(str::trim) {
        let opens = line.starts_with("/*") && line.find("*/").is_none_or(|end| end + 2 == line.len());
        if is_in_comment || opens {
            is_in_comment = !line.ends_with("*/");
        } else if !line.is_empty() && !line.starts_with("//") {
            stripped.extend(without_casts(line).chain(["\n"]));
        }
    }
    stripped
}

fn without_casts(line: &str) -> impl Iterator<Item = &str> {
    let mut parts = line.split("/** @type ");
    parts
        .next()
        .into_iter()
        .chain(parts.map(|part| part.split_once("*/").expect("a cast ends").1.trim_start()))
}

/// Also drops all other comments, and spaces beside punctuation. Only for scripts without nested templates, and without spaces or quotes in
/// their regular expressions.
pub fn compact(mut script: &str) -> String {
    let is_word = |c: char| c.is_alphanumeric() || c == '_';
    let mut compacted = String::new();
    while let Some(first) = script.chars().next() {
        let rest = &script[first.len_utf8()..];
        script = match first {
            '/' if rest.starts_with('*') => rest.split_once("*/").expect("a comment ends").1,
            '\'' | '"' | '`' => {
                let (quoted, rest) = rest.split_once(first).expect("a string ends");
                compacted.push(first);
                compacted.extend(quoted.lines());
                compacted.push(first);
                rest
            }
            ' ' | '\n' if !(compacted.ends_with(is_word) && rest.starts_with(is_word)) => rest,
            _ => {
                compacted.push(first);
                rest
            }
        };
    }
    compacted
}

/// Compacts each line that has only words, punctuation and plain strings. Lines stay lines, so errors can still be found.
fn compact_simple_lines(script: &str) -> String {
    let (mut compacted, mut is_in_template) = (String::new(), false);
    for line in script.lines() {
        let joins_signs = line.contains("+ +") || line.contains("- -");
        let is_simple = !is_in_template && !joins_signs && !line.contains(['/', '`', '\\', '$']);
        compacted += &if is_simple { compact(line) } else { line.to_owned() };
        compacted.push('\n');
        let is_string =
            !is_in_template && line.starts_with('\'') && line.trim_end_matches(',').ends_with('\'');
        is_in_template ^= !is_string && line.matches('`').count() % 2 == 1;
    }
    compacted
}

struct Linker<'a> {
    modules: &'a [(&'a str, &'a str)],
    /// The paths of the modules in `script`; a module's constant is named after its position here.
    linked: Vec<String>,
    importers: Vec<String>,
    script: String,
}

impl Linker<'_> {
    /// Returns the module's number.
    fn add(&mut self, path: &str) -> usize {
        if let Some(number) = self.linked.iter().position(|linked| linked == path) {
            return number;
        }
        assert!(
            !self.importers.iter().any(|importer| importer == path),
            "{path} imports itself: {:?}",
            self.importers
        );
        let found = self.modules.iter().find(|(name, _)| *name == path);
        let (_, source) = found
            .unwrap_or_else(|| panic!("{:?} imports {path}, which does not exist", self.importers.last()));
        self.importers.push(path.to_owned());
        let (mut body, mut exports) = (String::new(), Vec::new());
        // Writing to a string cannot fail.
        for line in strip(source).lines() {
            if let Some(import) = line.strip_prefix("import ") {
                let parts = import.strip_suffix("';").and_then(|import| import.split_once(" from '"));
                let (names, from) =
                    parts.filter(|(names, _)| names.starts_with('{') && !names.contains(" as ")).expect(line);
                let _ = writeln!(body, "const {names} = module{};", self.add(&resolve(path, from)));
            } else if let Some(declaration) = line.strip_prefix("export ") {
                exports.push(declared_name(declaration).expect(line).to_owned());
                let _ = writeln!(body, "{declaration}");
            } else {
                let _ = writeln!(body, "{line}");
            }
        }
        let number = self.linked.len();
        self.linked.extend(self.importers.pop());
        let body = compact_simple_lines(&body);
        let _ = writeln!(
            self.script,
            "const module{number} = (() => {{\n{body}return {{ {} }};\n}})();",
            exports.join(", ")
        );
        number
    }
}

/// `let` is not among the keywords, because importers would not see a later value.
fn declared_name(declaration: &str) -> Option<&str> {
    let keywords = ["const ", "function ", "async function ", "class "];
    let rest = keywords.into_iter().find_map(|keyword| declaration.strip_prefix(keyword))?;
    rest.split(|c: char| !c.is_alphanumeric() && c != '_').next().filter(|name| !name.is_empty())
}

fn resolve(importer: &str, relative: &str) -> String {
    let mut path: Vec<&str> = importer.split('/').collect();
    path.pop();
    for part in relative.split('/') {
        match part {
            "." => {}
            ".." => drop(path.pop()),
            name => path.push(name),
        }
    }
    path.join("/")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_module_is_linked_once_behind_its_imports() {
        let modules = [
            ("main.js", "import { a } from './x/a.js';\nimport { B } from './b.js';\na(B);"),
            ("x/a.js", "// Why.\nimport { B } from '../b.js';\n\n/**\n * What.\n */\nexport function a() {}"),
            ("b.js", "export class B {}"),
        ];
        let expected = "const module0 = (() => {\nclass B{}\nreturn { B };\n})();\n\
            const module1 = (() => {\nconst{B}=module0;\nfunction a(){}\nreturn { a };\n})();\n\
            const module2 = (() => {\nconst{a}=module1;\nconst{B}=module0;\na(B);\nreturn {  };\n})();\n";
        assert_eq!(link(&modules, &["main.js"]), expected);
    }

    #[test]
    fn code_behind_a_comment_stays() {
        assert_eq!(strip("  /** @type {A} */ (a).b();\n  /* c */\n* { d }"), "(a).b();\n* { d }\n");
    }

    #[test]
    fn compacting_leaves_strings_and_words_apart() {
        assert_eq!(
            compact("const a = /** @type {A} */ (b) ?? 'c, d';\nreturn `e ${f}`;"),
            "const a=(b)??'c, d';return`e ${f}`;"
        );
    }

    #[test]
    fn lines_that_compacting_could_change_stay_as_they_are() {
        let kept = "a = / b/;\n'`',\nc = `d\ne , f\ng`;\nh = 'i\\' , j';\nk = l - -m;\nlet $n;\n";
        assert_eq!(compact_simple_lines(&format!("{kept}o = p('q , r');")), format!("{kept}o=p('q , r');\n"));
    }

    #[test]
    #[should_panic(expected = "imports itself")]
    fn cycle_is_refused() {
        link(&[("a.js", "import { b } from './b.js';"), ("b.js", "import { a } from './a.js';")], &["a.js"]);
    }
}
