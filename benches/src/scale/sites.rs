//! What many sites and bans cost in the agreed state: memory, and the rate of writes and reads.

use std::{hint::black_box, time::Instant};

use loop_proto::{
    ids::ForumId,
    sites::Scope,
    v1::{self, command::Body, screened_task::Task},
};
use loop_raft_store::machine::sites::{Entry, Value};

use super::group::{COPIES, Group};
use crate::load::cpu::resident;

const BANS_PER_SITE: u32 = 10;
/// The first half of them is in the first site.
const FORUMS: u32 = 1000;
const SESSIONS: u32 = 10_000;
const ROUNDS: usize = 31;
const CALLS_PER_ROUND: u32 = 2000;
const VERSION: u64 = 1;

type Workload = fn(&mut Group, u32);

const WORKLOADS: [(&str, Workload); 3] = [
    ("writes in a site", write_in_site),
    ("writes outside sites", |group, number| drop(group.write(FORUMS / 2 + number % (FORUMS / 2)))),
    ("checks of a reader", check_reader),
];

/// Compares a group that has so many sites with one that has one.
pub fn run(sites: u32) -> String {
    let (mut few, mut many) = (group_with_one_site(), group_with_one_site());
    let taken = || resident(&[std::process::id()]);
    let before = taken();
    (1..sites).for_each(|site| store(&mut many, site, [site_record(site)]));
    let with_sites = taken();
    (0..sites).for_each(|site| store(&mut many, site, (0..BANS_PER_SITE).map(|at| ban(site, at))));
    let bans = sites * BANS_PER_SITE;
    let (site_bytes, ban_bytes) =
        ((with_sites - before) / i64::from(sites), (taken() - with_sites) / i64::from(bans));

    let mut lines = vec![format!("{sites} sites of {site_bytes} bytes, {bans} bans of {ban_bytes} bytes")];
    for (name, workload) in WORKLOADS {
        let mut ratios: Vec<f64> =
            (0..ROUNDS).map(|_| seconds(&mut few, workload) / seconds(&mut many, workload)).collect();
        ratios.sort_by(f64::total_cmp);
        let [low, median, high] = [1, 2, 3].map(|quarter| ratios[ROUNDS * quarter / 4]);
        lines.push(format!("{name}: {median:.2} × the rate with one site (quartiles {low:.2}–{high:.2})"));
    }
    lines.join("\n")
}

fn seconds(group: &mut Group, workload: Workload) -> f64 {
    let begun = Instant::now();
    (0..CALLS_PER_ROUND).for_each(|number| workload(group, number));
    begun.elapsed().as_secs_f64()
}

fn group_with_one_site() -> Group {
    let mut group = Group::of_peers(COPIES);
    group.open_forums(FORUMS);
    group.begin_sessions(SESSIONS);
    let forums = (0..FORUMS / 2).map(|number| {
        let forum = ForumId::new(group.next_task(number).forum_id).and_then(|id| group.state.forum(id));
        Entry::new(scope(0), forum.expect("it was opened").key.0, Value::Forum(Default::default()))
    });
    let forums: Vec<_> = forums.collect();
    store(&mut group, 0, [site_record(0)]);
    store(&mut group, 0, forums);
    group
}

fn write_in_site(group: &mut Group, number: u32) {
    let sender = v1::Sender {
        scope: scope(0).to_bytes(),
        site_version: VERSION,
        address: u64::from(number) + 1,
        ..Default::default()
    };
    let task = Some(Task::Append(group.next_task(number % (FORUMS / 2))));
    group.apply(Body::ScreenedTask(v1::ScreenedTask { sender: Some(sender), task }.into()));
}

fn check_reader(group: &mut Group, number: u32) {
    let task = group.next_task(number);
    black_box(group.state.visitor(&task.session_id, ForumId::new(task.forum_id)));
}

fn scatter(number: u32) -> u128 {
    (u128::from(number) + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835)
}

fn scope(site: u32) -> Scope {
    Scope::new_site(scatter(site).to_be_bytes())
}

fn site_record(site: u32) -> Entry {
    let (name, origins) = (format!("Site {site}"), vec![format!("https://site-{site}.example.org")]);
    let record = v1::SiteRecord {
        version: VERSION,
        owner: u32::MAX - site,
        settings: Some(v1::SiteSettings { name, origins, allow_floods: true, ..Default::default() }),
        keys: vec!["k".repeat(43)],
        secret: vec![0; 32].into(),
        ..Default::default()
    };
    Entry::of(scope(site), Value::Site(record.into()))
}

fn ban(site: u32, at: u32) -> Entry {
    let number = site * BANS_PER_SITE + at;
    let ban = v1::SiteBan {
        user_id: u32::MAX / 2 + number,
        name: "A troll".into(),
        address: scatter(number) as u64,
        ..Default::default()
    };
    Entry::of(scope(site), Value::Ban(ban))
}

fn store(group: &mut Group, site: u32, entries: impl IntoIterator<Item = Entry>) {
    let store = entries.into_iter().map(|entry| entry.to_wire()).collect();
    group.apply(Body::ChangeSites(v1::ChangeSites {
        scope: scope(site).to_bytes(),
        store,
        ..Default::default()
    }));
}
