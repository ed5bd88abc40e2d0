//! Takes a typed search apart into words and phrases.

/// Any of them closes what another one has opened, because keyboards and languages mix them.
const QUOTES: [char; 12] = ['"', '“', '”', '„', '«', '»', '‹', '›', '「', '」', '『', '』'];
/// What sentences put around words. The signs of `c++`, `#42` and `@ann` are not among them.
const PUNCTUATION: &str = ".,;:!?¿¡()[]{}'。、،؛؟।";

/// The words of a search, and those that stand together in quotes.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Query {
    pub words: Vec<String>,
    /// Each as [`plain`] gives it.
    pub phrases: Vec<String>,
}

impl Query {
    pub fn parse(text: &str) -> Self {
        let (mut query, mut rest) = (Self::default(), text);
        // A quote without a partner is no phrase, as in `a 5" pot`.
        while let Some((before, quoted)) = rest.split_once(QUOTES)
            && let Some((phrase, after)) = quoted.split_once(QUOTES)
        {
            query.words.extend(words(before).chain(words(phrase)).map(str::to_owned));
            query.phrases.push(plain(phrase));
            rest = after;
        }
        query.words.extend(words(rest).map(str::to_owned));
        // Beside words, a loose question mark is none. Alone it is what somebody looks for, such as `:)`.
        if query.words.iter().any(|word| !trimmed(word).is_empty()) {
            query.words.retain(|word| !trimmed(word).is_empty());
        }
        query
    }
}

/// The words of a text with one blank between them, and without the punctuation around them.
pub(super) fn plain(text: &str) -> String {
    text.split_whitespace().map(trimmed).filter(|word| !word.is_empty()).collect::<Vec<_>>().join(" ")
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split_whitespace().map(|word| Some(trimmed(word)).filter(|bare| !bare.is_empty()).unwrap_or(word))
}

fn trimmed(word: &str) -> &str {
    word.trim_matches(|c| PUNCTUATION.contains(c) || QUOTES.contains(&c))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quotes_make_phrases_and_punctuation_around_words_does_not_count() {
        for (typed, words, phrases) in [
            ("green tea?", "green|tea", ""),
            ("¿green, (tea) ?", "green|tea", ""),
            ("pot \"green  tea,\" red", "pot|green|tea|red", "green tea"),
            ("« green tea » 「绿茶」", "green|tea|绿茶", "green tea|绿茶"),
            ("a 5\" pot", "a|5|pot", ""),
            ("c++ #42 @ann don't 3.5 a@b.example.", "c++|#42|@ann|don't|3.5|a@b.example", ""),
            (":)", ":)", ""),
        ] {
            let query = Query::parse(typed);
            assert_eq!([query.words.join("|"), query.phrases.join("|")], [words, phrases], "{typed}");
            assert_eq!(
                Query::parse(&query.words.join(" ")).words,
                query.words,
                "peers parse the words again"
            );
        }
    }
}
