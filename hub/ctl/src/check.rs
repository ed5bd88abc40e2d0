//! `hubctl check`: has the hubs check and repair the copies of all forums and files, one after the other.

use loop_admin::{Admin, AdminError};

use super::{progress, view::CheckView};

pub async fn check(admin: &Admin, watched: bool) -> Result<CheckView, AdminError> {
    let ((forums, _), mut view) = (admin.forums(None, u32::MAX).await?, CheckView::default());
    let bar = progress::bar(forums.len() as u64, "checking forums {bar:30} {pos}/{len} {eta}", watched);
    for forum in bar.wrap_iter(forums.iter()) {
        match admin.check_forum(forum.forum_id, true).await {
            Err(AdminError::NotFound(_)) => {}
            check => view.add_forum(forum.forum_id, check?),
        }
    }
    bar.finish_and_clear();
    let (bar, mut after) = (progress::bar(0, "checking images and files {pos}", watched), String::new());
    loop {
        let mut page = admin.check_files(after).await?;
        bar.inc(page.files);
        after = std::mem::take(&mut page.next);
        view.add_files(page);
        if after.is_empty() {
            bar.finish_and_clear();
            return Ok(view);
        }
    }
}
