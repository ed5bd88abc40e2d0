//! An AtomJump server moves in with its images, and moves out again without opening anything.

use std::{fs, path::Path, process::Command};

use anyhow::{Context, Result, ensure};
use loop_admin::Admin;
use loop_proto::{content::ContentHash, ids::ForumKey, v1};
use loop_sim_tests::{
    client::client,
    expect::eventually,
    installation::{Installation, PATIENCE},
    site::{PASSWORD, Person},
    system::binary,
};
use serde_json::json;

use crate::{
    access::{create_club, texts},
    desks::create_desk,
    erasure::files_with,
    integrity::assert_exit,
    restores::back_up,
    sink::Sink,
};

const PUBLIC: &str = "upl7-11.jpg";
const WHISPERED: &str = "upl7-22.jpg";
const IN_CLUB: &str = "upl8-33.jpg";
const ANONYMOUS: &str = "upl-44.jpg";
const UNSHOWN: &str = "upl8-55.jpg";
const CLUB_PASSWORD: &str = r#"it's "tea\time""#;

fn md5(text: &str) -> String {
    ForumKey::of_name(text.as_bytes()).to_hex()
}

fn bytes_of(image: &str) -> String {
    format!("the bytes of {image}")
}

/// Writes `server.sql` and `images/im` of a server that was under `/chat`.
///
/// Ann (7) and Bob (8) have confirmed accounts, Cy (9) has an unconfirmed one, and Di (10) has none.
fn write_old_server(dir: &Path) -> Result<()> {
    let password = md5(PASSWORD);
    let escaped = md5(r#"it\'s \"tea\\time\""#);
    let [garden, club, solo, empty] = ["garden", "club", "solo", "empty"].map(md5);
    let url = |image| format!("https://old.example/chat/images/im/{image}");
    let messages = [
        (1, 7, url(PUBLIC), "NULL"),
        (1, 7, url(WHISPERED), "8"),
        (1, 8, format!("again {} {} {}", url(PUBLIC), url(ANONYMOUS), url("upl8-66.jpg")), "NULL"),
        (1, 7, "whispered words".to_owned(), "8"),
        (2, 8, format!("club words {}", url(IN_CLUB)), "NULL"),
        (3, 7, "hello".to_owned(), "NULL"),
        (4, 7, "hello".to_owned(), "NULL"),
    ];
    let messages = (1..).zip(messages).map(|(id, (forum, author, text, to))| {
        let address = if to == "NULL" { "" } else { "192.99.98.97" };
        format!("({id}, {forum}, {author}, 'U{author}', 'U{author}: {text}', 'U{author}: {text}', '{address}', {to}, 0.625),\n")
    });
    let messages: String = messages.collect();
    let sql = format!(
        "INSERT INTO tbl_user (int_user_id, var_email, var_pass, enm_confirmed) VALUES
           (7, 'ann@example.org', '{password}', 'confirmed'), (8, 'bob@example.org', '{password}', 'confirmed'),
           (9, 'cy@example.org', '{password}', 'unconfirmed'), (10, 'di@example.org', NULL, 'unconfirmed');
         INSERT INTO tbl_layer (int_layer_id, enm_access, passcode, var_public_code, int_group_id, var_title) VALUES
           (1, 'public', '{garden}', NULL, 11, 'Garden'), (2, 'public', '{club}', '{escaped}', NULL, 'Club'),
           (3, 'public', '{solo}', NULL, NULL, 'Solo'), (4, 'public', '{empty}', NULL, NULL, 'Empty');
         INSERT INTO tbl_layer_subscription (int_layer_id, int_user_id, enm_active, enm_sms) VALUES
           (1, 8, 'active', 'send'), (1, 9, 'active', 'none'), (1, 10, 'active', 'none'), (3, 8, 'active', 'none');
         INSERT INTO tbl_ssshout (int_ssshout_id, int_layer_id, int_author_id, var_username, var_shouted, var_shouted_processed,
           var_whisper_to, int_whisper_to_id, flt_sentiment, date_when_shouted, enm_active, enm_status) VALUES
           {messages}(8, 3, 7, 'U7', 'U7: ', 'U7: <img src=\"https://old.example/stickers/tea.png\">', '', NULL, 0.625);\n-- Dump completed\n"
    );
    fs::write(
        dir.join("server.sql"),
        sql.replace("0.625)", "0.625, '2020-05-01 10:00:00', 'true', 'final')"),
    )?;
    fs::create_dir_all(dir.join("images/im"))?;
    for image in [PUBLIC, "upl7-11_HI.jpg", WHISPERED, IN_CLUB, ANONYMOUS, UNSHOWN] {
        fs::write(dir.join("images/im").join(image), bytes_of(image))?;
    }
    Ok(())
}

async fn is_served(hub: &Installation, image: &str) -> Result<bool> {
    let answer = client(PATIENCE).get(format!("{}/chat/images/im/{image}", hub.url)).send().await?;
    Ok(answer.bytes().await? == bytes_of(image))
}

fn has(folder: &Path, text: &str) -> bool {
    !files_with(folder, text.as_bytes()).is_empty()
}

async fn forum_id(hub: &Installation, name: &str) -> Result<u64> {
    hub.done(&format!("forum show --name {name}")).await?["forum"].as_u64().context("no id")
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_moves_in_and_out_with_one_command_each() -> Result<()> {
    let sink = Sink::start().await?;
    let hub = sink.hub().await?;
    let folder = tempfile::tempdir()?;
    write_old_server(folder.path())?;
    let dir = folder.path().display();
    // This user has no part in the old server, but the hub gives out its first ids before the import.
    Person::new(&hub.url, "Early", 9)?.write("lobby", "hello").await?;

    let move_in = format!("move-in {dir}/server.sql --time-zone UTC --work-dir {dir}/work");
    assert_exit(&hub, &format!("{move_in} --images {dir}/nowhere"), 2, "cannot read").await?;
    assert_exit(&hub, &move_in, 0, "run this again with --images").await?;
    let report = hub.done(&format!("{move_in} --images {dir}/images/im")).await?;
    assert_eq!(report["imported_earlier"], true, "{report}");
    assert_eq!(report["rows"]["imported"]["messages"], 8, "{report}");
    assert_eq!([&report["images"]["adopted"], &report["images"]["private"]], [4, 2], "{report}");
    assert_eq!(report["images"]["missing"], json!(["/images/im/upl8-66.jpg"]));
    for subscribers in ["who have no account", "who never confirmed their address"] {
        let counted =
            format!("1 row of tbl_layer_subscription: only the mail to these subscribers, {subscribers}");
        assert!(report["left_out"].to_string().contains(&counted), "{report}");
    }
    for name in ["cy@example.org (user 9)", "di@example.org (user 10)"] {
        assert!(report["losses"].to_string().contains(name), "{report}");
    }
    assert!(!has(&folder.path().join("work"), "whispered words"));

    people_go_on(&hub, &sink).await?;
    volunteers_get_nothing_private(&hub).await?;
    moves_out(&hub, folder.path()).await?;

    // Bob has shown Ann's public image again, and it goes with her all the same.
    hub.done("erase user ann@example.org --yes").await?;
    hub.done(&format!("{move_in} --images {dir}/images/im")).await?;
    let again = format!("move-in {dir}/server.sql --time-zone UTC --work-dir {dir}/other");
    assert_exit(&hub, &again, 7, "4 of the dump's forums have messages here already").await?;
    let warning_first = "it would bring back erased accounts Left out:";
    assert_exit(&hub, &format!("{again} --dry-run"), 1, warning_first).await?;
    for (image, stays) in [(PUBLIC, false), (WHISPERED, false), (IN_CLUB, true), (ANONYMOUS, true)] {
        assert_eq!(is_served(&hub, image).await?, stays, "{image}");
    }
    Ok(())
}

async fn people_go_on(hub: &Installation, sink: &Sink) -> Result<()> {
    for (image, is_there) in [(PUBLIC, true), ("upl7-11_HI.jpg", true), (ANONYMOUS, true), (UNSHOWN, false)] {
        assert_eq!(is_served(hub, image).await?, is_there, "{image}");
    }
    let mut guest = Person::new(&hub.url, "Gus", 1)?;
    assert_eq!(texts(&guest, "solo").await?, ["hello", "https://old.example/stickers/tea.png"]);
    let login = guest.call("POST login", json!({"forum": "club", "forum_password": CLUB_PASSWORD})).await?;
    login["session"].as_str().context("no session")?.clone_into(&mut guest.session);
    assert_eq!(texts(&guest, "club").await?.len(), 1);

    guest.write("garden", "the roses are out").await?;
    sink.mail_with("bob@example.org", "the roses are out").await;

    let to_owners = |forum| json!({"forum": forum, "text": "for the owners", "to_staff": true});
    assert!(guest.api("POST messages", to_owners("empty")).await?.status >= 400, "nobody could read it");
    hub.done(&format!("forum owner f{} bob@example.org", forum_id(hub, "empty").await?)).await?;
    let bob = Person::with_account(&hub.url, "Bob", 2).await?;
    let stranger = Person::new(&hub.url, "Eve", 3)?;
    for forum in ["garden", "solo", "empty"] {
        let page = guest.get("search-secure.php", &[("uniqueFeedbackId", forum)]).await?;
        assert!(page.body.contains(r#""hasOwners": true"#), "{forum}");
        guest.call("POST messages", to_owners(forum)).await?;
        let message = "for the owners".to_owned();
        assert!(texts(&bob, forum).await?.contains(&message), "{forum}");
        assert!(!texts(&stranger, forum).await?.contains(&message), "{forum}");
    }
    Ok(())
}

async fn volunteers_get_nothing_private(hub: &Installation) -> Result<()> {
    let peer = hub.add_volunteer("vera").await?;
    eventually("the public images and rows", PATIENCE, || async {
        let texts = [bytes_of(PUBLIC), bytes_of(ANONYMOUS), "the roses are out".to_owned()];
        ensure!(texts.iter().all(|text| has(&peer.data_dir(), text)));
        Ok(())
    })
    .await;
    for text in
        [bytes_of(WHISPERED), bytes_of(IN_CLUB), "whispered words".to_owned(), "club words".to_owned()]
    {
        assert!(!has(&peer.data_dir(), &text), "{text}");
    }
    let rows = rusqlite::Connection::open(peer.data_dir().join("loop.sqlite3"))?;
    let telling = "SELECT (SELECT COUNT(flt_sentiment) FROM tbl_ssshout) + \
                   (SELECT COUNT(*) FROM tbl_layer_subscription WHERE enm_sms = 'send')";
    assert_eq!(rows.query_row(telling, [], |row| row.get::<_, i64>(0))?, 0);
    Ok(())
}

async fn moves_out(hub: &Installation, folder: &Path) -> Result<()> {
    let olga = Person::with_account(&hub.url, "Olga", 4).await?;
    Person::new(&hub.url, "Ida", 5)?
        .write(&format!("{}/chat", create_desk(&olga).await?), "desk words")
        .await?;
    olga.write(&format!("{}/minutes", create_club(&olga).await?.0), "members' words").await?;
    let secrets = [
        "whispered words",
        "for the owners",
        "club words",
        "desk words",
        "members",
        &bytes_of(WHISPERED),
        &bytes_of(IN_CLUB),
    ];

    let public = folder.join("public");
    let report = hub.done(&format!("move-out {}", public.display())).await?;
    assert_eq!(report["closed_forums"].as_array().map(Vec::len), Some(3), "{report}");
    assert!(
        has(&public, "the roses are out")
            && has(&public, &bytes_of(PUBLIC))
            && has(&public, "bob@example.org")
    );
    let all = folder.join("all");
    // An interrupted run leaves this folder.
    fs::create_dir_all(all.join("unfinished-private-backup"))?;
    hub.done(&format!("move-out {} --with-private --time-zone Europe/Berlin", all.display())).await?;
    assert!(has(&public, "2020-05-01 10:00:00") && has(&all, "2020-05-01 12:00:00"));
    for secret in secrets {
        assert!(!has(&public, secret) && has(&all, secret), "{secret}");
    }

    let backup = back_up(hub, folder, "backup").await?;
    for line in fs::read_to_string(all.join("passwords.txt"))?.lines() {
        let [forum, password, _] = line.split('\t').collect::<Vec<_>>()[..] else { panic!("{line}") };
        let file = format!("forum-{}.sql", &forum[1..]);
        assert!(fs::read_to_string(all.join("sql").join(&file))?.contains(&md5(password)));
        assert!(fs::read_to_string(Path::new(&backup).join(&file))?.contains("'closed-on-loop-server-p2p'"));
    }
    assert_eq!(files_with(Path::new(&backup), b"closed-on-loop-server-p2p").len(), 3);
    Ok(())
}

pub fn sha256_of(file: &Path) -> Result<ContentHash> {
    let said = String::from_utf8(Command::new("sha256sum").arg(file).output()?.stdout)?;
    said.split(' ').next().and_then(ContentHash::from_hex).context("sha256sum has failed")
}

/// Publishes the files of a folder under `/chat/images/im`, whatever their names are.
async fn publish_as_an_earlier_release(hub: &Installation, dir: &Path) -> Result<()> {
    let (hubs, token) =
        loop_admin::credentials(&[loop_admin::DEFAULT_HUB.to_owned()], None, Some(&hub.data_dir()))?;
    let admin = Admin::new(&hubs, PATIENCE)?.with_token(token.context("no token")?)?;
    for file in fs::read_dir(dir)? {
        let file = file?;
        let (path, bytes) =
            (format!("/chat/images/im/{}", file.file_name().display()), fs::read(file.path())?);
        let hash = sha256_of(&file.path())?;
        let v1::UploadFile { sha256, size, holders, .. } =
            admin.upload_content(&path, hash, bytes.into()).await?;
        admin.publish_content(vec![v1::ContentEntry { path, sha256, size, r#type: 0, holders }]).await?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn published_images_of_imported_messages_become_uploads() -> Result<()> {
    let hub = Installation::standalone().await?;
    let folder = tempfile::tempdir()?;
    write_old_server(folder.path())?;
    let dir = folder.path().display();
    let publish = format!("static publish {dir}/images/im --prefix /chat/images/im");
    let published =
        async || anyhow::Ok(hub.hubctl("static list").await?.out.matches("/images/im/upl").count());

    // No message shows them yet, so nobody can tell whether they are private.
    let refused = hub.hubctl(&publish).await?;
    assert!(refused.code != Some(0) && refused.err.contains("6 files look like images"), "{refused:?}");
    assert_eq!(published().await?, 0);
    let refused = hub.hubctl("plugin-texts on").await?;
    assert!(refused.code != Some(0) && refused.err.contains("--plugin-peers"), "{refused:?}");

    publish_as_an_earlier_release(&hub, &folder.path().join("images/im")).await?;
    for step in ["import server.sql --time-zone UTC", "export --for-hubs moving.loop"] {
        let mut convert = Command::new(binary("loop-peer"));
        let said = convert
            .current_dir(folder.path())
            .args(["--data-dir", "moving"])
            .args(step.split(' '))
            .output()?;
        ensure!(said.status.success(), "{said:?}");
    }
    hub.done(&format!("import {dir}/moving.loop")).await?;
    assert_eq!(published().await?, 6);

    let report = hub.done("adopt-images").await?;
    assert_eq!([&report["adopted"], &report["unpublished"]], [4, 5], "{report}");
    assert_eq!(report["published_unshown"], json!([format!("/chat/images/im/{UNSHOWN}")]));
    hub.done(&format!("static remove /chat/images/im/{UNSHOWN} --yes")).await?;
    assert_exit(&hub, &publish, 0, "6 files are images of an AtomJump server").await?;
    assert_eq!(published().await?, 0);

    let new = Installation::standalone().await?;
    new.done(&format!("restore {} --drill", back_up(&hub, folder.path(), "backup").await?)).await?;
    assert!(is_served(&new, ANONYMOUS).await? && is_served(&new, IN_CLUB).await?);
    new.done("erase user bob@example.org --yes").await?;
    assert!(!is_served(&new, IN_CLUB).await? && is_served(&new, PUBLIC).await?);

    // Now no message shows any of the files, and still none may be published.
    new.done("erase user ann@example.org --yes").await?;
    assert_exit(&new, &publish, 0, "so they are not published").await?;
    assert!(!is_served(&new, WHISPERED).await?);
    Ok(())
}
