//! What has become of a move from or to an AtomJump server, and whether plugins may change texts.

use loop_backup::{AdoptionReport, Changes, Counts, MoveInReport, MoveOutReport, MovedSite};
use loop_proto::v1;
use serde::Serialize;

use super::{View, dash};
use crate::table::{Width, clean};

/// A text names so many images or forums of one kind. The JSON has them all.
const NAMED_MAX: usize = 20;

/// Returns a heading with its items, or nothing if there are none.
pub(super) fn section(heading: &str, items: impl IntoIterator<Item = String>, width: Width) -> String {
    let items: String = items.into_iter().map(|item| width.wrap(&format!("- {item}"), 2)).collect();
    if items.is_empty() { items } else { format!("\n{heading}\n{items}") }
}

/// Returns the first items, and says how many follow.
pub(super) fn some_of(items: &[String]) -> String {
    let named = items[..items.len().min(NAMED_MAX)].join(", ");
    match items.len().saturating_sub(NAMED_MAX) {
        0 => named,
        more => format!("{named}, and {more} more, which --json lists"),
    }
}

fn images_taken(report: &AdoptionReport) -> String {
    let earlier = match report.adopted_earlier {
        0 => String::new(),
        count => format!(", and {count} that were here already"),
    };
    format!("images    {} ({} of them private){earlier}\n", report.adopted, report.private)
}

fn images_left_out(report: &AdoptionReport) -> Vec<String> {
    let listed = |paths: &[String], what: &str| {
        (!paths.is_empty()).then(|| format!("{what} ({}): {}", paths.len(), some_of(paths)))
    };
    let items = [
        listed(&report.missing, "Images that messages show, and that have no file"),
        listed(&report.too_large, "Images of more than 1 MiB"),
        listed(&report.not_regular, "Images that are no regular files, but named pipes, devices or folders"),
        listed(&report.without_large_size, "The large size of images that have more than 2 MiB with it"),
        listed(
            &report.from_a_hub,
            "Files that were uploaded to a hub, which only that hub's backup can bring",
        ),
        (report.erased > 0).then(|| format!("Images that have been erased here ({})", report.erased)),
    ];
    items.into_iter().flatten().collect()
}

fn still_published(report: &AdoptionReport) -> Option<String> {
    (!report.published_unshown.is_empty()).then(|| {
        format!(
            "No message shows these published images, so they may be those of deleted messages. Remove them with \
             `hubctl static remove PATH…`: {}",
            some_of(&report.published_unshown)
        )
    })
}

impl View for AdoptionReport {
    fn text_within(&self, _now_ms: u64, width: Width) -> String {
        let mut text = images_taken(self);
        text.extend(
            (self.unpublished > 0).then(|| format!("{} published files are uploads now\n", self.unpublished)),
        );
        text + &section("Left out:", images_left_out(self), width)
            + &section("Next:", still_published(self), width)
    }
}

/// Returns an entry of the report with the people and forums that it is about.
fn with_names(report: &MoveInReport, what: &str) -> String {
    let Some(loss) = report.findings.losses.iter().find(|loss| loss.what == what) else {
        return what.to_owned();
    };
    let (names, more) = loss.printed_names();
    let names = clean(&names.join(", "));
    match &report.losses_file {
        Some(file) if more > 0 => {
            format!("{what}. Affected: {names}, and {more} more. {} has the whole list", file.display())
        }
        _ => format!("{what}. Affected: {names}"),
    }
}

fn changes_text(changes: &Changes) -> String {
    let line = |(what, counts): (&str, Counts)| {
        format!("{what:<10}{} new, {} changed, {} deleted\n", counts.new, counts.changed, counts.deleted)
    };
    [("forums", changes.forums), ("messages", changes.messages), ("accounts", changes.accounts)]
        .map(line)
        .concat()
}

fn site_text(site: &MovedSite) -> String {
    let name = clean(&site.name);
    let mut text = match site.id.as_str() {
        "" => format!("site      {name}, which is new\n"),
        id => format!("site      {id} ({name}), with {} forums\n", site.forums),
    };
    text.extend(site.owner.iter().map(|owner| format!("owner     {}\n", clean(owner))));
    text.extend(site.prefixes.iter().map(|prefix| format!("prefix    {}\n", clean(prefix))));
    text.extend((!site.link.is_empty()).then(|| format!("link      {}\n", clean(&site.link))));
    text
}

/// Returns what the operator has still to do after a real run.
fn next_steps(report: &MoveInReport) -> Vec<String> {
    let site = report.site.as_ref();
    let steps = [
        (
            report.awaits_images,
            "Bring the images: run this again with --images DIR, where DIR is the old server's images/im",
        ),
        (
            site.is_none(),
            "Give the forums an owner, because AtomJump has none: run this again with --owner EMAIL --website URL. Without a site, \
             the forums of new pages have no owner either, and an own-sites server refuses them",
        ),
        (
            site.is_some_and(|site| !site.link.is_empty()),
            "Give the link to the owner, who takes the site with it. It works once, within a week",
        ),
        (
            site.is_some_and(|site| site.link.is_empty() && site.owner.is_none()),
            "The owner has not taken the site yet. If their link is lost, `hubctl site transfer SITE EMAIL` prints a new one",
        ),
        (
            site.is_some_and(|site| site.prefixes.is_empty()),
            "If each page has a forum, let new pages join the site: run this again with --prefix and the beginning of their names",
        ),
        (
            true,
            "If the old chat is still running, stop it when you are ready, and run this again with a new dump",
        ),
        (true, "Then point the old host name to this server, or forward the old path to it"),
        (true, "Tell people to log in again. Those who had a password on the old server keep it"),
        (true, "After the last run, delete the dump and the work folder, which have private data"),
    ];
    let due = steps.into_iter().filter(|(is_due, _)| *is_due).map(|(_, step)| step.to_owned());
    due.chain(report.images.iter().filter_map(still_published)).collect()
}

impl View for MoveInReport {
    fn text_within(&self, now_ms: u64, width: Width) -> String {
        let mut text = String::new();
        if self.dry_run {
            text += "This is a dry run, so nothing has changed, and no image was checked. The dump has:\n";
            text += &changes_text(&self.changes);
        } else if self.imported_earlier || self.rows.imported.is_none() {
            text += "An earlier run has imported this dump's forums and accounts, so none are added now.\n";
        } else {
            text += "The dump has:\n";
            text += &changes_text(&self.changes);
            text += "\nAdded here:\n";
        }
        let is_worth_repeating = !self.imported_earlier || self.rows.is_incomplete();
        if self.rows.imported.is_some() && !self.dry_run && is_worth_repeating {
            text += &self.rows.text_within(now_ms, width);
        }
        text.extend(self.site.as_ref().map(site_text));
        text.extend(self.images.as_ref().map(images_taken));

        let named = |what: &String| with_names(self, what);
        let of_hubs = self.rows.left_out.iter().filter(|_| self.dry_run);
        let of_site = self.site.iter().flat_map(|site| &site.left_out);
        let left_out = of_hubs.chain(of_site).chain(&self.findings.left_out).map(named);
        let left_out =
            section("Left out:", left_out.chain(self.images.iter().flat_map(images_left_out)), width);

        let warnings = self.findings.warnings.iter().map(named);
        if self.dry_run {
            // A warning comes first, because it can make the advice about what is left out wrong.
            let heading = "Warnings, at which a real run stops without --accept-warnings:";
            return text + &section(heading, warnings, width) + &left_out;
        }
        text + &left_out
            + &section("Accepted warnings:", warnings, width)
            + &section("Next:", next_steps(self), width)
    }
}

impl View for MoveOutReport {
    fn text_within(&self, _now_ms: u64, width: Width) -> String {
        let Self { folder, forums, messages, accounts, images, time_zone, .. } = self;
        let text = format!(
            "forums    {forums}\nmessages  {messages}, with dates in the zone {time_zone}\naccounts  {accounts}\nimages    {images}\n"
        );

        let closed =
            self.closed_forums.iter().map(|one| format!("f{} ({})", one.forum, dash(&clean(&one.title))));
        let closed: Vec<_> = closed.collect();
        let withheld: u64 = self.closed_forums.iter().map(|one| one.messages_left_out).sum();
        let left_out = [
            (!closed.is_empty() && !self.with_private).then(|| {
                format!(
                    "The {withheld} messages of forums that are not public, which are locked and empty there: {}",
                    some_of(&closed)
                )
            }),
            (self.private_left_out > 0).then(|| format!("Private messages ({})", self.private_left_out)),
            (self.published_left_out > 0).then(|| format!("Published files ({})", self.published_left_out)),
            Some("The passwords of accounts. People need \"Forgot your password?\"".to_owned()),
            Some("Owners, sites, bans, held messages and retention, which AtomJump does not have".to_owned()),
        ];
        let left_out = left_out.into_iter().flatten().chain(self.lacks.iter().cloned());

        let next = [
            Some(format!("Load the rows into an AtomJump database without forums or users: `cat {folder}/sql/*.sql | mariadb atomjump`")),
            Some(format!("Copy the files in {folder}/images/im into AtomJump's folder images/im")),
            (!closed.is_empty() && self.with_private)
                .then(|| format!("Give the readers of forums that are not public their new passwords, which are in {folder}/passwords.txt")),
            Some("Remove the chat from pages with a support desk or for members only, where AtomJump would open a public one".to_owned()),
        ];
        let warning = self.with_private.then(|| {
            "AtomJump does not reliably keep strangers from private messages and from forums with a password. Let only people whom you trust reach that server"
                .to_owned()
        });
        text + &section("Left out:", left_out, width)
            + &section("Warning:", warning, width)
            + &section("Next:", next.into_iter().flatten(), width)
    }
}

/// What `hubctl plugin-texts` shows.
#[derive(Debug, Serialize)]
pub struct PluginTextsView {
    allowed: bool,
    /// These peers are in `--plugin-peers`.
    listed: Vec<u32>,
    /// These are the listed peers that are trusted.
    trusted: Vec<u32>,
}

impl From<v1::PluginTextsReply> for PluginTextsView {
    fn from(reply: v1::PluginTextsReply) -> Self {
        Self { allowed: reply.is_allowed, listed: reply.listed_peers, trusted: reply.trusted_peers }
    }
}

impl View for PluginTextsView {
    fn text_within(&self, _now_ms: u64, width: Width) -> String {
        if !self.allowed {
            return "off: no plugin changes the text of a message\n".to_owned();
        }
        if self.listed.is_empty() {
            return width
                .wrap("on, but without effect: list a peer in the hubs' --plugin-peers, and trust it", 0);
        }
        let line = |peer: &u32| match self.trusted.contains(peer) {
            true => format!("the plugins of p{peer} may change texts\n"),
            false => format!(
                "the plugins of p{peer} may not, until you trust it: `hubctl confine allow p{peer}`\n"
            ),
        };
        format!("on\n{}", self.listed.iter().map(line).collect::<String>())
    }
}
