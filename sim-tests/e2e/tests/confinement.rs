//! What is confined is in no volunteer's folder, and all else is.

use std::fs;

use anyhow::{Context, Result, anyhow, ensure};
use loop_sim_tests::{
    damage::copy_folder,
    expect::eventually,
    images::{fetch, noise, upload},
    installation::{Installation, PATIENCE},
    site::Person,
};
use serde_json::{Value, json};

use crate::{erasure::files_with, moving::sha256_of, restores::back_up};

/// A text or an image, as files have it.
type Marker = Vec<u8>;

async fn with_volunteers() -> Result<(Installation, Vec<Installation>)> {
    let mut hub = Installation::hub()?;
    hub.start("--standalone")?;
    hub.ready().await;
    let mut volunteers = Vec::new();
    for owner in ["ann", "ben", "cleo"] {
        volunteers.push(hub.add_volunteer(owner).await?);
    }
    hub.until("all have come", "peers", |said| {
        said["peers"]
            .as_array()
            .is_some_and(|peers| peers.iter().filter(|peer| peer["away_ms"].is_null()).count() == 4)
    })
    .await;
    Ok((hub, volunteers))
}

/// Posts a text with a new image. Returns the text, the image's bytes, and its path.
async fn show(person: &Person, forum: &str, seed: u64, more: Value) -> Result<(Marker, Marker, String)> {
    let url = upload(&person.hub, &person.session, &noise(seed)?).await.map_err(|told| anyhow!(told))?;
    let text = format!("marker{seed}zq");
    let mut post = json!({"forum": forum, "text": format!("{text} {url}")});
    post.as_object_mut().context("no object")?.extend(more.as_object().cloned().unwrap_or_default());
    person.call("POST messages", post).await?;
    Ok((text.into_bytes(), fetch("", &url).await?, url.replace(&person.hub, "")))
}

fn has(volunteers: &[Installation], marker: &[u8]) -> bool {
    volunteers.iter().any(|volunteer| !files_with(&volunteer.data_dir(), marker).is_empty())
}

/// Waits until volunteers have all that is public. They must have nothing that is secret then.
async fn assert_apart(volunteers: &[Installation], public: &[&Marker], secret: &[&Marker]) {
    eventually("volunteers have what is public", PATIENCE, || async {
        ensure!(public.iter().all(|marker| has(volunteers, marker)), "not yet");
        Ok(())
    })
    .await;
    assert_eq!(secret.iter().position(|marker| has(volunteers, marker)), None);
}

#[tokio::test(flavor = "multi_thread")]
async fn volunteers_never_get_what_is_confined() -> Result<()> {
    let ((mut hub, volunteers), folder) = (with_volunteers().await?, tempfile::tempdir()?);
    let (owner, guest) = (Person::with_account(&hub.url, "Olga", 1).await?, Person::new(&hub.url, "Ian", 2)?);
    let create = async |flag: &str| {
        let made = hub.done(&format!("site create Tea --owner {}{flag}", owner.email())).await?;
        owner.accept(&made).await?;
        made["id"].as_str().map(|id| format!("{id}/chat")).context("no site")
    };
    let (confined, open) = (create(" --confined").await?, create("").await?);
    let closed = create(" --members-only").await?;
    hub.done("confine forum alone").await?;
    let secret = [
        show(&guest, &confined, 1, json!({})).await?,
        show(&guest, "alone", 2, json!({})).await?,
        // The marker is also the author's name, which no encryption would hide.
        show(&owner, &closed, 3, json!({"name": "marker3zq"})).await?,
    ];
    let (private, public) =
        (show(&guest, &open, 4, json!({"to_staff": true})).await?, show(&guest, &open, 5, json!({})).await?);
    let markers: Vec<_> =
        secret.iter().flat_map(|(text, image, _)| [text, image]).chain([&private.1]).collect();
    assert_apart(&volunteers, &[&public.0, &public.1], &markers).await;
    // In the open site, a private text is encrypted, and its image stays on the anchor.
    assert!(!has(&volunteers, &private.0));
    for forum in [&confined, &open] {
        assert_eq!(
            guest.act("", forum, json!({"status": {}})).await?["status"]["volunteers_can_read"],
            false
        );
    }
    let notice = hub.hubctl("invite --owner dan").await?.out;
    assert!(notice.contains("encrypted,") && !notice.contains("images"), "{notice}");
    let paths = format!("{},{},{}", secret[0].2, private.2, public.2);
    let shared = guest.get("assist/names", &[("paths", &paths)]).await?.json();
    assert_eq!(shared.as_object().context("no names")?.keys().collect::<Vec<_>>(), [&public.2]);
    hub.until("the hub has counted the confined forums", "status", |said| {
        said.to_string().contains("usual number of copies of 3 confined forums")
    })
    .await;

    let refused = hub.hubctl("forum add f178 --to ann").await?;
    assert!(refused.code != Some(0) && refused.err.contains("is confined"), "{refused:?}");
    hub.hubctl("peer drain ann").await?;
    let stuck = hub.hubctl("peer drain p1").await?;
    assert!(format!("{stuck:?}").contains("may not hold confined forums"), "{stuck:?}");
    // An anchor that drains still takes new images, and keeps those that are confined.
    let later = show(&guest, &confined, 6, json!({})).await?;
    let markers = [markers, vec![&later.0, &later.1]].concat();
    hub.until("the anchor has only what is confined", "peers", |said| said["peers"][0]["forums"] == 3).await;
    assert_apart(&volunteers, &[&public.0, &public.1], &markers).await;

    // The anchor is lost with its hub. The backup goes into a new group that has volunteers already.
    let backup = folder.path().join("backup");
    hub.done(&format!("backup {}", backup.display())).await?;
    hub.kill().await?;
    let (new, new_volunteers) = with_volunteers().await?;
    new.done(&format!("restore {}", backup.display())).await?;
    assert_apart(&new_volunteers, &[&public.0, &public.1], &markers).await;
    assert_apart(&volunteers, &[], &markers).await;
    let reader = Person::new(&new.url, "Lan", 3)?;
    assert!(reader.read(&confined).await?.concat().contains("marker1zq"));
    assert_eq!(fetch(&new.url, &secret[0].2).await?, secret[0].1);
    assert_eq!(reader.api(&format!("GET messages?forum={closed}"), "").await?.status, 403);
    assert_eq!(new.done("confine show --name alone").await?["confinement"]["confined"], true);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn confining_later_moves_the_copies_and_volunteers_scrub_theirs() -> Result<()> {
    let (hub, volunteers) = with_volunteers().await?;
    let owner = Person::with_account(&hub.url, "Olga", 1).await?;
    let site = owner.create_site(json!({})).await?;
    let forum = format!("{site}/chat");
    let in_site = show(&owner, &forum, 1, json!({})).await?;
    let locked = show(&owner, "locked", 2, json!({})).await?;
    owner.claim("locked").await?;
    let public = show(&owner, "open", 3, json!({})).await?;
    // Encryption alone could make a text vanish, but not its author's name.
    let guest = Person::new(&hub.url, "author4zq", 2)?;
    guest.write("locked", "hello").await?;
    let author = Marker::from(guest.name.as_str());
    let markers = [&in_site.0, &in_site.1, &locked.0, &locked.1, &author];
    assert_apart(&volunteers, &markers, &[]).await;

    let reply = owner.act(&site, "", json!({"set_confinement": {"confined": true}})).await?;
    assert_eq!(reply["confinement"]["exposed_forums"], 1);
    let password =
        [("passcode", "locked"), ("email-opt", &owner.email()), ("setforumpassword", "open sesame")];
    owner.form("confirm.php", &password, &[]).await?;
    for line in [format!("confine show --site {site}"), "confine show".to_owned()] {
        hub.until("the promise holds", &line, |said| {
            said["exposed_forums"] == 0 && said["exposed_images"] == 0
        })
        .await;
    }
    eventually("the volunteers have scrubbed", PATIENCE, || async {
        let left = markers.iter().position(|marker| has(&volunteers, marker));
        ensure!(left.is_none(), "{left:?} is left");
        Ok(())
    })
    .await;
    assert_apart(&volunteers, &[&public.0, &public.1], &markers).await;
    assert!(owner.read(&forum).await?.concat().contains("marker1zq"));
    assert_eq!(fetch(&hub.url, &in_site.2).await?, in_site.1);

    assert_eq!(hub.done("confine allow ben").await?["trusted_peers"], 2);
    assert_apart(&volunteers[1..2], &markers, &[]).await;
    assert!(!markers.iter().any(|marker| has(&volunteers[..1], marker) || has(&volunteers[2..], marker)));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn older_messages_are_encrypted_when_a_confinement_ends_and_when_a_forum_gets_a_password() -> Result<()>
{
    let (hub, mut volunteers) = with_volunteers().await?;
    let owner = Person::with_account(&hub.url, "Olga", 1).await?;
    let guest = Person::new(&hub.url, "Ian", 2)?;
    let site = owner.create_site(json!({})).await?;
    let forum = format!("{site}/chat");
    let [private, public, locked] = ["private1zq", "public2zq", "locked3zq"].map(Marker::from);

    hub.done(&format!("confine site {site}")).await?;
    guest.call("POST messages", json!({"forum": forum, "text": "private1zq", "to_staff": true})).await?;
    guest.write(&forum, "public2zq").await?;
    owner.write("locked", "locked3zq").await?;
    let (_, image, path) = show(&owner, "locked", 4, json!({})).await?;
    assert_apart(&volunteers, &[&locked, &image], &[&private, &public]).await;
    hub.done(&format!("confine site {site} --off")).await?;
    assert_apart(&volunteers, &[&public], &[&private]).await;

    let sleeper = volunteers.chunks(1).position(|one| has(one, &locked)).context("no holder")?;
    volunteers[sleeper].kill().await?;
    hub.done("confine passwords --off").await?;
    let password =
        [("passcode", "locked"), ("email-opt", &owner.email()), ("setforumpassword", "open sesame")];
    owner.form("confirm.php", &password, &[]).await?;
    eventually("status waits only for the sleeper", PATIENCE, || async {
        // The next automatic scrub may be minutes away. This one cannot finish without the sleeper.
        hub.hubctl("erase wait --for 1s").await?;
        let status = hub.hubctl("--json status").await?.json()?.to_string();
        ensure!(status.contains("encryption: the files of 1 volunteer "), "{status}");
        Ok(())
    })
    .await;
    assert_eq!(volunteers.chunks(1).filter(|one| has(one, &locked)).count(), 1);

    volunteers[sleeper].start("")?;
    hub.until("all have scrubbed", "status", |said| !said.to_string().contains("encryption: ")).await;
    assert_apart(&volunteers, &[&public], &[&private, &locked]).await;
    assert!(owner.read(&forum).await?.concat().contains("private1zq"));
    assert!(owner.read("locked").await?.concat().contains("locked3zq"));

    eventually("the image is encrypted too", PATIENCE, || async {
        hub.hubctl("erase wait --for 5s").await?;
        ensure!(!has(&volunteers, &image), "a volunteer can see it");
        Ok(())
    })
    .await;
    assert_eq!(fetch(&hub.url, &path).await?, image);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn nothing_is_confined_without_a_trusted_peer() -> Result<()> {
    let hub = Installation::standalone().await?;
    hub.hubctl("peer drain p1").await?;
    let refused = hub.hubctl("confine forum alone").await?;
    assert!(refused.code != Some(0) && refused.err.contains("no trusted machine"), "{refused:?}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn recovery_opens_no_forum_of_a_site_for_members() -> Result<()> {
    let (mut hub, folder) = (Installation::standalone().await?, tempfile::tempdir()?);
    let (owner, guest) = (Person::with_account(&hub.url, "Olga", 1).await?, Person::new(&hub.url, "Ian", 2)?);
    let site = owner.create_site(json!({})).await?;
    owner.act(&site, "", json!({"set_confinement": {"members_only": true}})).await?;
    let forums = ["known", "later"].map(|name| format!("{site}/{name}"));
    owner.write(&forums[0], "for members").await?;
    hub.done("erase wait").await?;
    copy_folder(&hub.data_dir().join("log"), &folder.path().join("log"))?;
    owner.write(&forums[1], "for members").await?;
    hub.done("check").await?;
    hub.kill().await?;
    copy_folder(&folder.path().join("log"), &hub.data_dir().join("log"))?;
    // Without its notes, nothing says which site the later forum is in.
    std::fs::remove_file(hub.data_dir().join("anchor/sites"))?;
    let recovered = hub.run("recover").await?;
    ensure!(hub.starts().await?, "{recovered:?} {}", hub.log());
    for forum in &forums {
        assert_eq!(guest.api(&format!("GET messages?forum={forum}"), "").await?.status, 403, "{forum}");
    }
    assert!(owner.read(&forums[0]).await?.concat().contains("for members"));
    assert_eq!(
        hub.done(&format!("confine show --name {}", forums[1])).await?["confinement"]["confined"],
        true
    );
    Ok(())
}

async fn without_trusted_peer() -> Result<(Installation, Installation)> {
    let mut hub = Installation::hub()?;
    hub.start("--standalone --anchor false")?;
    hub.until("the hub answers", "peers", |_| true).await;
    let volunteer = hub.add_volunteer("ann").await?;
    hub.until("the volunteer has come", "peers", |said| said["peers"][0]["connected_to_hub"] == 1).await;
    Ok((hub, volunteer))
}

/// Counts the files that a peer keeps for the hubs, and those of them that are JPEGs.
fn count_files(peer: &Installation) -> Result<(usize, usize)> {
    let files = fs::read_dir(peer.data_dir().join("content"))?;
    let contents: Vec<Vec<u8>> = files.map(|file| fs::read(file?.path())).collect::<Result<_, _>>()?;
    Ok((contents.len(), contents.iter().filter(|bytes| bytes.starts_with(b"\xff\xd8\xff")).count()))
}

#[tokio::test(flavor = "multi_thread")]
async fn without_a_trusted_peer_volunteers_get_images_only_encrypted() -> Result<()> {
    let (hub, volunteer) = without_trusted_peer().await?;
    let (ann, ben) = (Person::new(&hub.url, "Ann", 1)?, Person::new(&hub.url, "Ben", 2)?);
    let public = show(&ben, "lobby", 1, json!({})).await?;
    let private = show(&ann, "lobby", 2, json!({"to": ben.user().await?})).await?;
    upload(&hub.url, &ann.session, &noise(3)?).await.map_err(|told| anyhow!(told))?;
    let (files, jpegs) = count_files(&volunteer)?;
    assert!(files >= 3 && jpegs == 0, "{jpegs} of {files}");
    let notice = hub.hubctl("invite --owner dan").await?.out;
    assert!(notice.contains("encrypted,") && !notice.contains("images"), "{notice}");

    // Browsers that share an image check it against this hash.
    let read = ann.call("GET messages?forum=lobby", "").await?;
    let messages = read["messages"].as_array().context("no messages")?;
    let described =
        messages.iter().map(|message| &message["images"][0]).find(|image| image["path"] == public.2);
    let described = described.context("the public image is not described")?;
    let folder = tempfile::tempdir()?;
    let jpeg = folder.path().join("public.jpg");
    fs::write(&jpeg, &public.1)?;
    assert_eq!(described["sha256"], sha256_of(&jpeg)?.to_string());
    assert_eq!(described["size"], public.1.len());

    // A backup has the JPEGs, also after a rotation, and a restore encrypts the private ones again.
    hub.done("rotate --yes").await?;
    let backup = back_up(&hub, folder.path(), "backup").await?;
    let (new, new_volunteer) = without_trusted_peer().await?;
    new.done(&format!("restore {backup} --drill")).await?;
    for (_, image, path) in [&public, &private] {
        assert_eq!(&fetch(&new.url, path).await?, image);
    }
    assert!(!has(&[new_volunteer], &private.1));

    hub.done(&format!("erase image {} --yes", private.2)).await?;
    let refusal = upload(&hub.url, &ann.session, &noise(2)?).await.unwrap_err();
    assert!(refusal.contains("cannot be shared again"), "{refusal}");
    Ok(())
}
