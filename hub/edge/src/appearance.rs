//! Writes a site's appearance into its chat page, so that the page never shows in other colours first.

use loop_atomjump::Answer;
use loop_proto::{php_params::Params, v1};

/// A site's appearance, as it applies to one request for the chat page.
pub struct PageLook {
    appearance: v1::Appearance,
    theme: Option<String>,
}

impl PageLook {
    /// The widget sends `theme` if its snippet states one, and `backdrop` if the chat is inside a page.
    pub fn new(appearance: v1::Appearance, params: &Params) -> Self {
        let theme = match appearance.theme.as_str() {
            _ if params.non_empty("theme").is_some() => None,
            "page" => params.text("backdrop"),
            theme => Some(theme.to_owned()),
        };
        Self { theme: theme.filter(|theme| ["light", "dark"].contains(&theme.as_str())), appearance }
    }

    /// The page must have its session by now, because this moves what follows its head.
    pub fn apply(&self, mut page: Answer) -> Answer {
        // No text of an owner can end the element then.
        let json = serde_json::json!(self.appearance).to_string().replace('<', "\\u003c");
        let element = format!("<script type=\"application/json\" id=\"appearance\">{json}</script>\n</head>");
        let mut text = String::from_utf8_lossy(&page.body).replacen("</head>", &element, 1);
        if let Some(theme) = &self.theme {
            text = text.replacen("data-theme=\"auto\"", &format!("data-theme=\"{theme}\""), 1);
        }
        page.body = text.into_bytes();
        page
    }
}
