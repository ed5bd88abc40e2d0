//! What a hub can ask for together with a page of rows, so that loading a window takes one question.

use loop_proto::{ids::ForumId, v1};

use crate::backend::{Backend, BackendError, Names};

/// As `ForumRows` describes them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Extras {
    pub all_holders: bool,
    pub holders_of: Option<String>,
    pub unsigned: bool,
}

impl Extras {
    /// Adds the wanted holders of names below the page. A backend that cannot list them still gives the rows.
    pub fn add_names(
        self,
        backend: &dyn Backend,
        forum: ForumId,
        mut page: v1::RowsReply,
    ) -> Result<v1::RowsReply, BackendError> {
        let Some(below) = page.messages.last().map(|last| (last.shouted_at_s, last.id)) else {
            return Ok(page);
        };
        let all = self.all_holders.then_some(Names::AllIfFew);
        for which in all.into_iter().chain(self.holders_of.map(Names::Like)) {
            match backend.older_names(forum, below, &which) {
                Ok(Some(names)) => {
                    let has_asked_name = matches!(which, Names::Like(_));
                    return Ok(v1::RowsReply {
                        names,
                        has_all_names: !has_asked_name,
                        has_asked_name,
                        ..page
                    });
                }
                Ok(None) => page.too_many_names = true,
                Err(BackendError::Unavailable(_)) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(page)
    }
}
