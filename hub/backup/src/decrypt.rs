//! `hubctl decrypt`: has the hubs decrypt the messages that a recovery or an import had no key for.

use std::path::Path;

use bytes::Bytes;
use loop_admin::{Admin, AdminError};
use loop_peer_store::message_keys;
use loop_proto::v1;
use serde::Serialize;

use crate::{folder::unreadable, import::patiently, progress::Progress};

/// What one run has done.
#[derive(Debug, Default, Serialize)]
pub struct DecryptReport {
    /// How many messages have their texts back.
    pub decrypted: u64,
    /// How many need another key, or are damaged.
    pub unreadable: u64,
    /// The forums of which no connected peer has an intact copy.
    pub unreachable: Vec<u32>,
}

impl DecryptReport {
    /// What is left to do.
    pub fn problem(&self) -> Option<AdminError> {
        if let Some(forum) = self.unreachable.first() {
            return Some(AdminError::Unfinished(format!(
                "no connected peer has an intact copy of some forums, such as f{forum}: see `hubctl check`, and run this again"
            )));
        }
        let why = "the unreadable messages are kept. They need another key, are damaged, or are from a closed forum that everybody can read now";
        (self.unreadable > 0).then(|| AdminError::Unequal(why.to_owned()))
    }
}

/// Goes through all forums with the keys in `file`, which may also be the folder that has it.
pub async fn decrypt(admin: &Admin, file: &Path, progress: Progress) -> Result<DecryptReport, AdminError> {
    let file = &if file.is_dir() { file.join(message_keys::FILE) } else { file.to_owned() };
    let keys = message_keys::read(file).map_err(|error| unreadable(file, &error))?;
    if keys.is_empty() {
        return Err(AdminError::Usage(format!(
            "{} has no key: name the file `message.key` in a backup, or in the old server's folder `anchor`",
            file.display()
        )));
    }
    let keys: Vec<_> = keys.iter().map(|key| Bytes::copy_from_slice(key.as_bytes())).collect();

    let (forums, _) = admin.forums(None, u32::MAX).await?;
    let done = progress("reading forums", forums.len() as u64);
    let mut report = DecryptReport::default();
    for v1::ForumInfo { forum_id, .. } in forums {
        let mut next = Some(0);
        while let Some(after) = next {
            let request = v1::DecryptRequest { keys: keys.clone(), forum_id, after };
            let page = patiently(true, || admin.decrypt_messages(request.clone())).await?;
            report.decrypted += page.decrypted;
            report.unreadable += page.unreadable;
            report.unreachable.extend(page.is_unreachable.then_some(forum_id));
            next = Some(page.next).filter(|next| *next != 0);
        }
        done.add(1);
    }
    Ok(report)
}
