//! The parts of a Markdown document that the lints check: headings, links, code, and shell commands.
//!
//! Owns no rule; `tidy.rs` does.

use std::collections::BTreeSet;

use pulldown_cmark::{CodeBlockKind, Event, LinkType, Options, Parser, Tag, TagEnd, TextMergeWithOffset};

/// A document, taken apart. Lines are counted from 1.
#[derive(Debug, Default)]
pub struct Document {
    /// What a link can name behind a `#`: the headings, as GitHub writes them there.
    pub anchors: BTreeSet<String>,
    /// Where links and pictures lead, with their lines.
    pub links: Vec<(usize, String)>,
    /// Code within a line of text, with its line.
    pub code: Vec<(usize, String)>,
    /// Blocks of code.
    pub blocks: Vec<Block>,
}

/// A block of code.
#[derive(Debug)]
pub struct Block {
    /// What it is written in, as its fence says.
    pub language: String,
    /// The line of that fence.
    pub line: usize,
    /// What stands in it.
    pub text: String,
}

impl Document {
    /// Takes a text apart.
    pub fn read(text: &str) -> Self {
        let (mut document, mut content) = (Self::default(), String::new());
        let mut open: Option<Block> = None;
        for (event, range) in
            TextMergeWithOffset::new(Parser::new_ext(text, Options::ENABLE_TABLES).into_offset_iter())
        {
            let line = || text[..range.start].matches('\n').count() + 1;
            match (event, &mut open) {
                (Event::Start(Tag::CodeBlock(CodeBlockKind::Fenced(language))), _) => {
                    open = Some(Block { language: language.to_string(), line: line(), text: String::new() });
                }
                (Event::Text(code), Some(block)) => block.text.push_str(&code),
                (Event::End(TagEnd::CodeBlock), _) => document.blocks.extend(open.take()),
                (Event::Start(Tag::Heading { .. }), _) => content.clear(),
                (Event::End(TagEnd::Heading(_)), _) => document.add_anchor(&content),
                (Event::Start(Tag::Link { link_type: LinkType::Email, .. }), _) => {}
                (Event::Start(Tag::Link { dest_url, .. } | Tag::Image { dest_url, .. }), _) => {
                    document.links.push((line(), dest_url.to_string()));
                }
                (Event::Code(code), _) => {
                    content.push_str(&code);
                    document.code.push((line(), code.to_string()));
                }
                (Event::Text(words) | Event::Html(words), _) => {
                    content.push_str(&words);
                    // A malformed link is rendered as text. It is listed with its bracket, so that it leads nowhere.
                    document.links.extend(words.find("](").map(|at| (line(), words[at..].to_owned())));
                }
                _ => {}
            }
        }
        document
    }

    /// Follows GitHub, which numbers repeated headings.
    fn add_anchor(&mut self, heading: &str) {
        let mut anchor = heading.to_lowercase().replace(' ', "-");
        anchor.retain(|c| c.is_alphanumeric() || c == '-' || c == '_');
        let mut candidates = (0..).map(|n| if n == 0 { anchor.clone() } else { format!("{anchor}-{n}") });
        candidates.any(|candidate| self.anchors.insert(candidate));
    }
}

impl Block {
    /// Its commands, each as a list of words, without the variables that are set for it.
    pub fn commands(&self) -> Vec<Vec<String>> {
        let whole = self.text.replace("\\\n", " ");
        let words: Vec<Vec<String>> = whole.lines().map(|line| shlex::Shlex::new(line).collect()).collect();
        let commands =
            words.iter().flat_map(|line| line.split(|word| ["|", "&", "&&"].contains(&word.as_str())));
        let without_variables = |words: &[String]| {
            words.iter().skip_while(|word| word.contains('=')).cloned().collect::<Vec<_>>()
        };
        commands.map(without_variables).filter(|command| !command.is_empty()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_document_has_anchors_links_and_code() {
        let text = "# It's `here` (now)\n[a](b.md#c) and `[x](y)` and [`d`](e)\n```sh\n# not a heading\n[f](g)\n```\n## Twice\n## Twice\n";
        let document = Document::read(text);
        let anchors: Vec<&str> = document.anchors.iter().map(String::as_str).collect();
        assert_eq!(anchors, ["its-here-now", "twice", "twice-1"]);
        assert_eq!(document.links, [(2, "b.md#c".to_owned()), (2, "e".to_owned())]);
        let code: Vec<&str> = document.code.iter().map(|(_, code)| code.as_str()).collect();
        assert_eq!(code, ["here", "[x](y)", "d"]);
        let Block { language, line, .. } = &document.blocks[0];
        assert_eq!((language.as_str(), *line, document.blocks.len()), ("sh", 3, 1));
        assert_eq!(Document::read("[a](b c.md)").links, [(1, "](b c.md)".to_owned())]);
    }

    #[test]
    fn commands_are_taken_apart_as_a_shell_does() {
        let text =
            "# a remark\nA=1 make run ARGS=\"--hubs 1\"   # another\n\nhubctl post 'a b' \"\" \\\n  c#d | wc &\n"
                .to_owned();
        let block = Block { language: "sh".into(), line: 1, text };
        assert_eq!(
            block.commands(),
            [vec!["make", "run", "ARGS=--hubs 1"], vec!["hubctl", "post", "a b", "", "c#d"], vec!["wc"]]
        );
    }
}
