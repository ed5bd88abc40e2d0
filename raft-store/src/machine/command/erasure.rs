//! Checks the sizes of the commands of `erasure.proto`.

use loop_proto::v1::{self, erasure_step::Step};

use super::super::{
    image_counts::FOUND_MAX,
    redaction::REDACTIONS_MAX,
    unreadable::{Unreadable, at_most},
};

/// Most images that one command erases, or counts.
pub const ERASED_IMAGES_MAX: usize = 256;
/// Most authors that one command adds to the index.
pub const ADDED_AUTHORS_MAX: usize = 4096;

pub(super) fn step(wire: v1::ErasureStep) -> Result<Step, Unreadable> {
    let step = wire.step.ok_or(Unreadable::UnknownValue("step"))?;
    match &step {
        Step::Redact(redact) => {
            at_most("records", redact.records.len().max(redact.sessions.len()), REDACTIONS_MAX)?
        }
        Step::Images(images) => at_most("names", images.names.len(), ERASED_IMAGES_MAX)?,
        Step::CountImages(counts) => {
            at_most("images", counts.images.len(), ERASED_IMAGES_MAX)?;
            counts
                .images
                .iter()
                .try_for_each(|count| at_most("messages", count.messages.len(), FOUND_MAX))?;
        }
        Step::Authors(authors) => at_most("add", authors.add.len(), ADDED_AUTHORS_MAX)?,
        Step::Begin(_) | Step::Confirm(_) => {}
    }
    Ok(step)
}
