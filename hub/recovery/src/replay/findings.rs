//! Tells the operator which copy of the archive is recovered, and what the other copies have beyond it.

use loop_archive::{Generation, Item, Rebuilt, files_of};
use loop_atomjump::dates::utc;

use super::{
    coverage::{PassedOver, in_words},
    history::{name_of, position},
    search::Found,
};
use crate::report::{Report, listed};

pub fn describe(found: &Found) -> Report {
    let Found { generation, source, absent, unreadable, given_up_ms, rejected, newer, .. } = found;
    let mut report = Report::default();
    let end = position(&generation.head);
    report.note(format!(
        "the archive from {source} has everything up to {}. Repeat any later deletions, erasures and bans",
        utc(end.at_ms)
    ));
    if !absent.is_empty() {
        report.note(format!("{} did not come, and may have a newer one", listed(absent)));
    }
    if !unreadable.is_empty() {
        report.note(format!(
            "the archive from {} cannot be read, and may have been newer or fuller",
            listed(unreadable)
        ));
    }
    for (source, head) in newer {
        report.note(format!(
            "the archive from {source} is passed over. It has later writes, up to {}, and `--history {}` chooses it",
            utc(position(head).written_at_ms),
            name_of(head)
        ));
    }
    for head in &generation.head.earlier {
        report.note(format!(
            "the archive also has an earlier copy, of {}, with forums that the hubs could not read since. `--history {}` chooses it",
            utc(position(head).at_ms),
            name_of(head)
        ));
    }
    for history in rejected {
        report.note(format!("another history is left out: {history}"));
    }
    if let Some(at_ms) = given_up_ms {
        report.lost(format!("all from then until {}, where an incomplete archive ends", utc(*at_ms)));
    }

    for shortfall in shortfalls(found) {
        // Only an archive-only peer lets status promise that the server returns without its volunteers.
        if found.archive_only.is_empty() {
            report.note(format!("the archive lacks {shortfall}"));
        } else {
            report.lost(format!("unless volunteers bring them back, {shortfall}"));
        }
    }
    report
}

/// Names what the archive has, and the new anchor has not taken.
pub fn name_unused(generation: &Generation, rebuilt: &Rebuilt, report: &mut Report) {
    let Rebuilt { state, salvaged, .. } = rebuilt;
    let forums = state.forums().filter(|forum| !salvaged.forums.contains(&forum.id));
    let files = files_of(state, |file| !salvaged.files.contains(&file.hash));
    let items = forums.map(|forum| Item::Forum(forum.id)).chain(files.map(|(_, file)| Item::File(file.hash)));
    let unused: Vec<_> = items.filter(|item| generation.has(*item)).collect();
    if !unused.is_empty() {
        report.lost(format!(
            "unless volunteers bring them back, {}. The archive has them, but this disk has no room for them, or the forums were \
             damaged or had too many copies",
            in_words(&unused)
        ));
    }
}

/// Names what is left to volunteers although another copy has it, or should have it.
fn shortfalls(found: &Found) -> Vec<String> {
    let mut lines = Vec::new();
    for PassedOver { source, head, surplus } in &found.passed_over {
        if !surplus.outdated.is_empty() {
            lines.push(format!(
                "{}. The archive from {source} has them as of {}: to go back to that time, recover into an empty folder with `--history {}`",
                in_words(&surplus.outdated),
                utc(position(head).at_ms),
                name_of(head)
            ));
        }
        if !surplus.unreadable.is_empty() {
            lines.push(format!(
                "{}. The archive from {source} may have them, but could not be read to its end",
                in_words(&surplus.unreadable)
            ));
        }
    }

    let unseen: Vec<_> = found.archive_only.difference(&found.offerers).collect();
    if !found.lacking.is_empty() && !unseen.is_empty() {
        lines.push(format!(
            "{}. The archive-only peer {} may have them: start it or name its data folder with --peer, and recover into an empty folder",
            in_words(&found.lacking),
            listed(&unseen)
        ));
    }
    lines
}
