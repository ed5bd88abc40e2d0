//! Which files of a crate use which others, by the paths in their code: `use` declarations and paths written out.
//!
//! Owns how a path leads to the file in which a name is defined, through re-exports. Names that no path leads to (methods, what a
//! macro makes) are not seen. `mod x;` is no use of the file `x.rs`, and neither is a re-export by itself.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    path::{Path, PathBuf},
};

use syn::{ItemUse, UseTree};

use crate::source::{Source, Token, find};

/// How many re-exports a name may come through.
const HOPS_MAX: usize = 16;

/// One name that a `use` declares. A glob has an empty name and the path of its module.
#[derive(Debug)]
struct Import {
    is_public: bool,
    path: Vec<String>,
    name: String,
}

/// One file. Modules refer to each other by their index in [`Imports`].
#[derive(Debug, Default)]
struct Module {
    file: PathBuf,
    parent: Option<usize>,
    children: BTreeMap<String, usize>,
    imports: Vec<Import>,
    /// The tokens that ship, without `use` declarations.
    code: Vec<String>,
}

/// The files of one crate that ship, starting with its root.
#[derive(Debug, Default)]
pub struct Imports(Vec<Module>);

impl Imports {
    /// Reads the crate whose root is `root`, a `lib.rs` or `main.rs`.
    pub fn read(root: &Path) -> io::Result<Self> {
        let mut imports = Self::default();
        imports.add(root, None).map(|_| imports)
    }

    fn add(&mut self, file: &Path, parent: Option<usize>) -> io::Result<usize> {
        let (source, index) = (Source::read(file)?, self.0.len());
        let tokens = source.split_tests().0;
        let mut module = Module { file: file.to_owned(), parent, ..Module::default() };
        module.read_code(&tokens);
        self.0.push(module);
        for at in find(&tokens, &["mod"]).filter(|at| tokens[at + 2].text == ";") {
            let name = &tokens[at + 1].text;
            if let Some(file) = source.module_places(name).iter().find(|place| place.is_file()) {
                let child = self.add(file, Some(index))?;
                self.0[index].children.insert(name.clone(), child);
            }
        }
        Ok(index)
    }

    /// The files themselves.
    pub fn files(&self) -> impl Iterator<Item = &Path> {
        self.0.iter().map(|module| module.file.as_path())
    }

    /// How many files there are.
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Whether there is none.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Every use of a file by another, with a path by which it is used.
    pub fn all(&self) -> Vec<(&Path, &Path, String)> {
        let uses =
            (0..self.len()).flat_map(|from| self.uses_of(from).into_iter().map(move |used| (from, used)));
        uses.map(|(from, (to, path))| (&*self.0[from].file, &*self.0[to].file, path)).collect()
    }

    /// The groups of files that form cycles: each file with those of its group that it uses, and by which path.
    pub fn circles(&self) -> Vec<BTreeMap<&Path, Vec<(&Path, String)>>> {
        let uses: Vec<_> = (0..self.len()).map(|module| self.uses_of(module)).collect();
        let reachable = |from: usize| {
            let (mut seen, mut due) = (BTreeSet::new(), vec![from]);
            while let Some(module) = due.pop() {
                due.extend(uses[module].keys().filter(|next| seen.insert(**next)));
            }
            seen
        };
        let reach: Vec<_> = (0..self.len()).map(reachable).collect();
        // The files of one cycle, and only these, reach one another and the same other files.
        let mut groups = BTreeMap::<_, BTreeMap<_, Vec<_>>>::new();
        for (from, used) in uses.iter().enumerate() {
            for (to, path) in used.iter().filter(|(to, _)| reach[**to].contains(&from)) {
                let of_file = groups.entry(&reach[from]).or_default().entry(&*self.0[from].file).or_default();
                of_file.push((&*self.0[*to].file, path.clone()));
            }
        }
        groups.into_values().collect()
    }

    /// The other modules that a module uses, each with one path by which it does.
    fn uses_of(&self, index: usize) -> BTreeMap<usize, String> {
        let module = &self.0[index];
        let imports =
            module.imports.iter().filter(|import| !import.is_public || module.code.contains(&import.name));
        let paths = imports.map(|import| import.path.clone()).chain(module.written_paths());
        let used = paths.filter_map(|path| Some((self.resolve(index, &path, 0)?, path.join("::"))));
        used.filter(|(to, _)| *to != index).collect()
    }

    /// The module that defines what `path` names in the module `at`, or `None` if it is in another crate.
    fn resolve(&self, mut at: usize, path: &[String], hops: usize) -> Option<usize> {
        for (step, name) in path.iter().enumerate() {
            let module = &self.0[at];
            at = match (name.as_str(), module.children.get(name)) {
                ("crate", _) => 0,
                ("self", _) => at,
                ("super", _) => module.parent?,
                (_, Some(child)) => *child,
                _ => {
                    let import = module.imports.iter().find(|import| import.name == *name);
                    let Some(import) = import else { return (step > 0).then_some(at) };
                    let path = [&import.path, &path[step + 1..]].concat();
                    return if hops < HOPS_MAX { self.resolve(at, &path, hops + 1) } else { None };
                }
            };
        }
        Some(at)
    }
}

impl Module {
    fn read_code(&mut self, tokens: &[Token]) {
        let mut texts = tokens.iter().map(|token| token.text.as_str()).peekable();
        while let Some(text) = texts.next() {
            // `use<'a>` is a bound, and `use $crate::…` belongs to the macro's caller.
            if text != "use" || matches!(texts.peek(), Some(&("<" | "$"))) {
                self.code.push(text.to_owned());
                continue;
            }
            let tree: Vec<&str> = texts.by_ref().take_while(|text| *text != ";").collect();
            let item: ItemUse =
                syn::parse_str(&format!("use {};", tree.join(" "))).expect("a use declaration");
            // Before `use`, only a visibility such as `pub(crate)` ends in a parenthesis.
            let is_public = self.code.last().is_some_and(|last| last == "pub" || last == ")");
            self.code.push(";".to_owned());
            self.add_imports(&item.tree, Vec::new(), is_public);
        }
    }

    fn add_imports(&mut self, tree: &UseTree, mut path: Vec<String>, is_public: bool) {
        let (last, name) = match tree {
            UseTree::Path(step) => {
                path.push(step.ident.to_string());
                return self.add_imports(&step.tree, path, is_public);
            }
            UseTree::Group(group) => {
                return group.items.iter().for_each(|tree| self.add_imports(tree, path.clone(), is_public));
            }
            UseTree::Name(leaf) if leaf.ident == "self" => (None, path.last().cloned().unwrap_or_default()),
            UseTree::Name(leaf) => (Some(&leaf.ident), leaf.ident.to_string()),
            UseTree::Rename(leaf) => (Some(&leaf.ident), leaf.rename.to_string()),
            UseTree::Glob(_) => (None, String::new()),
        };
        path.extend(last.map(ToString::to_string));
        self.imports.push(Import { is_public, path, name });
    }

    /// The paths in the code that start in this crate. Those of a visibility, `pub(in …)`, name no item.
    fn written_paths(&self) -> impl Iterator<Item = Vec<String>> {
        let code = &self.code;
        let starts = (0..code.len().saturating_sub(1)).filter(move |&at| {
            let is_ours =
                matches!(&*code[at], "crate" | "self" | "super") || self.children.contains_key(&code[at]);
            let is_start = !matches!(&code[..at], [.., last] if last == "::")
                && !matches!(&code[..at], [.., open, keyword] if open == "(" && keyword == "in");
            is_ours && is_start && code[at + 1] == "::"
        });
        starts.map(move |at| {
            let rest = code[at + 1..]
                .as_chunks::<2>()
                .0
                .iter()
                .take_while(|pair| pair[0] == "::")
                .map(|pair| &pair[1]);
            [&code[at]].into_iter().chain(rest).cloned().collect()
        })
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    /// Writes files and says which of them stand in circles.
    fn circles(files: &[(&str, &str)]) -> Vec<String> {
        let folder = tempfile::tempdir().unwrap();
        for (name, text) in files {
            let path = folder.path().join(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        }
        let imports = Imports::read(&folder.path().join("lib.rs")).unwrap();
        assert_eq!(imports.files().count(), files.len(), "every file is found");
        let name = |path: &Path| path.strip_prefix(folder.path()).unwrap().display().to_string();
        imports.circles().iter().flat_map(BTreeMap::keys).map(|file| name(file)).collect()
    }

    const ROOT: (&str, &str) = ("lib.rs", "pub mod a;\nmod b;\npub use a::A;\n");

    #[test]
    fn files_that_use_one_another_are_a_circle_however_they_say_it() {
        for (a, b) in [
            ("use crate::b::B;\npub struct A;", "use super::a::A;\npub struct B;"),
            ("use crate::b::{self};\npub struct A;", "use crate::{a::{A}};"),
            ("pub struct A;\nfn f() { crate::b::g() }", "pub fn g() -> super::a::A { todo!() }"),
            ("use super::b as other;\npub struct A;", "use crate::A;"),
            ("pub use crate::b::B;\npub struct A(B);", "use crate::a::*;"),
        ] {
            assert_eq!(circles(&[ROOT, ("a.rs", a), ("b.rs", b)]), ["a.rs", "b.rs"], "{a}\n{b}");
        }
    }

    #[test]
    fn declaring_and_handing_on_children_is_no_use_but_their_parents_items_are_one() {
        let child = "use super::helper;\npub struct C;";
        let hands_on = ("a/mod.rs", "mod c;\npub use c::C;\npub fn helper() {}\npub struct A;");
        assert!(circles(&[ROOT, hands_on, ("a/c.rs", child), ("b.rs", "")]).is_empty());
        for uses in ["fn f() { c::g() }", "use c::g;", "fn f(c: C) {}", "fn f() { self::c::g() }"] {
            let parent = format!("mod c;\npub use c::C;\npub fn helper() {{}}\npub struct A;\n{uses}");
            let found = circles(&[ROOT, ("a/mod.rs", &parent), ("a/c.rs", child), ("b.rs", "")]);
            assert_eq!(found, ["a/c.rs", "a/mod.rs"], "{uses}");
        }
    }

    #[test]
    fn a_name_that_is_handed_on_is_a_use_of_the_file_that_defines_it() {
        let a = "mod c;\nmod d;\nuse c::C;\nuse d::D;\npub struct A(C, D);";
        // `C` comes through the parent, which uses both; it is defined in `c.rs`.
        let found = circles(&[
            ROOT,
            ("a.rs", a),
            ("a/c.rs", "pub struct C;"),
            ("a/d.rs", "use super::C;\npub struct D;"),
            ("b.rs", ""),
        ]);
        assert!(found.is_empty(), "{found:?}");
    }

    #[test]
    fn tests_comments_and_visibilities_are_no_uses() {
        let a = "use crate::b::B;\npub struct A;";
        let b = "// crate::a::A\npub(in crate::a) struct B;\n#[cfg(test)]\nmod tests {\n    use crate::a::A;\n}\n";
        assert!(circles(&[ROOT, ("a.rs", a), ("b.rs", b)]).is_empty());
    }

    #[test]
    fn three_files_in_a_ring_are_one_circle() {
        let ring = [
            ("a.rs", "use crate::b::B;\npub struct A;"),
            ("b.rs", "mod c;\nuse crate::b::c::C;\npub struct B;"),
            ("b/c.rs", "use crate::a::A;\npub struct C;"),
        ];
        let all = [&[ROOT][..], &ring].concat();
        assert_eq!(circles(&all), ["a.rs", "b/c.rs", "b.rs"]);
    }
}
