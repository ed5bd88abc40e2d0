//! Joins ES modules into one script, so that a page loads in one round trip and `cargo` alone builds a hub.
//!
//! It knows `import { a, b } from './x.js';`, the same with `export` or with `* as x`, and `export` before a `const`, `function` or `class`,
//! all at the start of a line. Each module keeps a scope of its own. The sources are ours, so anything else is a panic that the
//! first test shows.
//!
//! An export is declared for the whole script, unless an earlier module exports the same name. So most imports cost no bytes. No export
//! may be named like a global that some module uses, and ESLint checks that. A module returns its exports as an array, so that their
//! names are variables, which can be shortened.
//!
//! It is a crate of its own so that builds for development can optimise it: a hub runs it at each start.

mod names;
mod tokens;

use std::{
    collections::{BTreeMap, HashSet},
    fmt::Write,
};

use crate::tokens::{Tokenizer, is_word};

/// The `entries` and all that they import, each module behind its imports.
pub fn link(modules: &[(&str, &str)], entries: &[&str]) -> String {
    let mut linker = Linker { modules, ..Linker::default() };
    for entry in entries {
        linker.add(entry);
    }
    linker.script
}

/// Links a page that can evaluate all its modules again.
///
/// A module does that with `import.meta.restart(kept)`. The new modules find that argument in `import.meta.kept`.
pub fn link_restartable(modules: &[(&str, &str)], entries: &[&str]) -> String {
    let script = names::shorten_compounds(&link(modules, entries)).replace("import.meta", "$meta");
    format!("(function $run($kept){{let $meta={{kept:$kept,restart:$run}};\n{script}}})();\n")
}

/// Links a script that every visitor of a website loads, and makes it about a tenth smaller than `link` does.
///
/// All its modules share one scope, so their top-level names must differ. Its variables get short names, as `names.rs` explains.
pub fn link_small(modules: &[(&str, &str)], entry: &str) -> String {
    let mut linker = Linker { modules, ..Linker::default() };
    linker.add(entry);
    let mut declared = HashSet::new();
    let mut script = String::new();
    for path in &linker.linked {
        for line in linker.source(path).lines().filter(|line| !line.starts_with("import {")) {
            let line = line.strip_prefix("export ").unwrap_or(line);
            assert!(
                declared_name(line).is_none_or(|name| declared.insert(name)),
                "{path} repeats a name: {line}"
            );
            script.extend([line, "\n"]);
        }
    }
    names::shorten(&compact(&strip(&script)))
}

/// Drops a style sheet's comments, and the white space around its punctuation. No string in it may contain such punctuation.
pub fn compact_style(source: &str) -> String {
    let spaced = [" {", "{ ", " }", "} ", "; ", ": ", ", "];
    let line = strip(source).replace('\n', " ");
    spaced.iter().fold(line, |style, mark| style.replace(mark, mark.trim())).replace(";}", "}")
}

/// Drops indentation, empty lines, type casts, and comments that have their lines to themselves.
fn strip(source: &str) -> String {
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

/// Drops the remaining comments, all white space that does not keep two tokens apart, and the separator before a closing bracket.
/// It writes `let` for `const`, which is shorter. Statements must end with semicolons.
fn compact(mut script: &str) -> String {
    let mut compacted = String::new();
    let mut tokenizer = Tokenizer::default();
    loop {
        if let Some(rest) = after_blank(script) {
            let joins = |class: fn(char) -> bool| compacted.ends_with(class) && rest.starts_with(class);
            if joins(is_word) || joins(|c| matches!(c, '+' | '-')) {
                compacted.push(' ');
            }
            script = rest;
            continue;
        }
        let Some(token) = tokenizer.first(&compacted, script) else { return compacted };
        script = &script[token.len()..];
        let meeting = (compacted.chars().next_back(), token.chars().next());
        if matches!(meeting, (Some(','), Some('}' | ')' | ']')) | (Some(';'), Some('}'))) {
            compacted.pop();
        }
        let is_const = token == "const" && script.starts_with(' ') && !compacted.ends_with('.');
        compacted += if is_const { "let" } else { token };
    }
}

/// What follows the space, line break or comment that `script` begins with, if it does.
fn after_blank(script: &str) -> Option<&str> {
    let behind = |begin, end| Some(script.strip_prefix(begin)?.split_once(end).expect("a comment ends").1);
    script.strip_prefix([' ', '\n']).or_else(|| behind("/*", "*/")).or_else(|| behind("//", "\n"))
}

#[derive(Default)]
struct Linker<'a> {
    modules: &'a [(&'a str, &'a str)],
    /// The paths of the modules in `script`; a module's constant is named after its position here.
    linked: Vec<String>,
    /// This has the exports of each linked module, in the order of its array.
    exports: Vec<Vec<String>>,
    importers: Vec<String>,
    /// These exports are declared for the whole script. Each has the number of its module.
    shared: BTreeMap<String, usize>,
    script: String,
}

impl<'a> Linker<'a> {
    fn source(&self, path: &str) -> &'a str {
        let found = self.modules.iter().find(|(name, _)| *name == path);
        found.unwrap_or_else(|| panic!("{:?} imports {path}, which does not exist", self.importers.last())).1
    }

    /// Returns the expression that reads an export of the module with this number.
    fn export(&self, module: usize, name: &str) -> String {
        let index = self.exports[module].iter().position(|export| export == name);
        let index = index.unwrap_or_else(|| panic!("{} does not export {name}", self.linked[module]));
        format!("${module}[{index}]")
    }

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
        let source = self.source(path);
        self.importers.push(path.to_owned());
        let (mut body, mut exports) = (String::new(), Vec::new());
        // Writing to a string cannot fail.
        for line in strip(source).lines() {
            let passed_on = line.strip_prefix("export ").filter(|rest| rest.starts_with('{'));
            if let Some(import) = line.strip_prefix("import ").or(passed_on) {
                let parts = import.strip_suffix("';").and_then(|import| import.split_once(" from '"));
                let (names, from) = parts.expect(line);
                let source = self.add(&resolve(path, from));
                if let Some(name) = names.strip_prefix("* as ") {
                    let fields = self.exports[source]
                        .iter()
                        .map(|name| format!("{name}: {},", self.export(source, name)));
                    let _ = writeln!(body, "const {name} = {{ {} }};", fields.collect::<String>());
                    continue;
                }
                assert!(names.starts_with('{') && !names.contains(" as "), "{line}");
                let names = names.trim_matches(['{', '}']).split(',').map(str::trim);
                exports.extend(names.clone().filter(|_| passed_on.is_some()).map(str::to_owned));
                for name in names.filter(|name| self.shared.get(*name) != Some(&source)) {
                    let _ = writeln!(body, "const {name} = {};", self.export(source, name));
                }
            } else if let Some(declaration) = line.strip_prefix("export ") {
                exports.push(declared_name(declaration).expect(line).to_owned());
                let _ = writeln!(body, "{declaration}");
            } else {
                let _ = writeln!(body, "{line}");
            }
        }
        let number = self.linked.len();
        self.linked.extend(self.importers.pop());
        let mut module =
            format!("const ${number} = (() => {{\n{body}return [{}];\n}})()", exports.join(", "));
        let mut is_shared = |name: &String| *self.shared.entry(name.clone()).or_insert(number) == number;
        let shared: Vec<&str> = exports.iter().map(|name| if is_shared(name) { name } else { "" }).collect();
        if shared.iter().any(|name| !name.is_empty()) {
            let _ = write!(module, ", [{}] = ${number}", shared.join(", "));
        }
        self.exports.push(exports);
        // One line for each module, so that an error's position names it.
        let _ = writeln!(self.script, "{};", compact(&module));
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
        let expected = "let $0=(()=>{class B{}return[B]})(),[B]=$0;\n\
            let $1=(()=>{function a(){}return[a]})(),[a]=$1;\n\
            let $2=(()=>{a(B);return[]})();\n";
        assert_eq!(link(&modules, &["main.js"]), expected);
    }

    #[test]
    fn a_module_is_imported_whole_and_names_are_passed_on() {
        let modules = [
            ("main.js", "import * as all from './a.js';"),
            ("a.js", "export { B } from './b.js';"),
            ("b.js", "export class B {}"),
        ];
        let end = "let $1=(()=>{return[B]})();\n\
            let $2=(()=>{let all={B:$1[0]};return[]})();\n";
        assert!(link(&modules, &["main.js"]).ends_with(end));
    }

    #[test]
    fn a_name_that_two_modules_export_is_taken_from_the_right_one() {
        let modules = [
            ("main.js", "import { a } from './first.js';\nimport { b, c } from './second.js';"),
            ("first.js", "export const a = 1;\nexport const b = 2;"),
            ("second.js", "export const b = 3;\nexport const c = 4;"),
        ];
        let end = "return[b,c]})(),[,c]=$1;\nlet $2=(()=>{let b=$1[0];return[]})();\n";
        assert!(link(&modules, &["main.js"]).ends_with(end));
    }

    #[test]
    fn a_small_script_has_one_scope_and_short_names() {
        let modules = [
            ("main.js", "import { greet } from './greet.js';\nconst person = 'Ann';\ngreet(person);"),
            ("greet.js", "export function greet() {}"),
        ];
        assert_eq!(link_small(&modules, "main.js"), "function a(){}let b='Ann';a(b);");
    }

    #[test]
    #[should_panic(expected = "repeats a name")]
    fn a_small_script_refuses_two_functions_of_one_name() {
        let modules = [
            ("a.js", "import { b } from './b.js';\nfunction c() {}"),
            ("b.js", "export const b = 1;\nfunction c() {}"),
        ];
        link_small(&modules, "a.js");
    }

    #[test]
    fn code_behind_a_comment_stays() {
        assert_eq!(strip("  /** @type {A} */ (a).b();\n  /* c */\n* { d }"), "(a).b();\n* { d }\n");
    }

    #[test]
    fn compacting_a_style_leaves_the_spaces_that_have_a_meaning() {
        let style = "/* Why. */\n.a :is(b, c) {\n  top: calc(1px + 2%); margin: 0\n  auto;\n}\nd { e: f; }\n";
        assert_eq!(compact_style(style), ".a :is(b,c){top:calc(1px + 2%);margin:0 auto}d{e:f}");
    }

    #[test]
    fn compacting_leaves_strings_and_words_apart() {
        assert_eq!(
            compact("const a = /** @type {A} */ (b) ?? 'c, d';\nreturn `e ${f}`;"),
            "let a=(b)??'c, d';return`e ${f}`;"
        );
    }

    #[test]
    fn compacting_leaves_literals_and_signs_as_they_are() {
        for (script, compacted) in [
            ("a = / '[/ ]\\/ /g;", "a=/ '[/ ]\\/ /g;"),
            ("return / b /.test(c) / d / e;", "return/ b /.test(c)/d/e;"),
            ("f = `g ,\n${h({ i: `j ${k} ` })} } `;", "f=`g ,\n${h({i:`j ${k} `})} } `;"),
            ("l = 'm\\' , `n';", "l='m\\' , `n';"),
            ("o = p - -q; // Why's that?\nlet $r;", "o=p- -q;let $r;"),
            ("if (s) t(); else // Why.\nu(typeof/* v */w);", "if(s)t();else u(typeof w);"),
            ("{ x([y, ], 'z;}', ); for (;;) {} }", "{x([y],'z;}');for(;;){}}"),
            ("const constant = a.const + 'const b';", "let constant=a.const+'const b';"),
        ] {
            assert_eq!(compact(script), compacted);
        }
    }

    #[test]
    #[should_panic(expected = "imports itself")]
    fn cycle_is_refused() {
        link(&[("a.js", "import { b } from './b.js';"), ("b.js", "import { a } from './a.js';")], &["a.js"]);
    }
}
