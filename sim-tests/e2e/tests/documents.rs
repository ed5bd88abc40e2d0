//! People send PDF files at a desk. These are private, are served only as downloads, and go with their messages.

use std::fs;

use anyhow::{Result, ensure};
use loop_sim_tests::{
    documents::{fetch, pdf, upload},
    expect::eventually,
    images::noise,
    installation::{Installation, PATIENCE},
    site::Person,
};
use serde_json::json;

use crate::{
    desks::{conversations, create_desk},
    erasure::files_with,
};

const MIB: usize = 1 << 20;

#[tokio::test(flavor = "multi_thread")]
async fn a_pdf_arrives_as_a_download_and_other_files_are_refused() -> Result<()> {
    let hub = Installation::standalone().await?;
    let volunteer = hub.add_volunteer("vera").await?;
    hub.until("Vera has come", "peers", |said| said["peers"][1]["connected_to_hub"] == 1).await;
    let owner = Person::with_account(&hub.url, "Olga", 1).await?;
    let desk = create_desk(&owner).await?;
    // So Vera stores its forums.
    hub.done(&format!("confine site {desk} --off")).await?;
    let forum = format!("{desk}/chat");
    let ann = Person::new(&hub.url, "Ann", 2)?;

    let invoice = pdf("invoice-77c3", 10 * MIB);
    let path = upload(&ann, &forum, "..%2FRechnung+M%C3%A4rz+%22%3Cb%3E%22.PDF", &invoice).await?;
    let id = ann.write(&forum, &format!("{}{path}", hub.url)).await?;
    assert!(fetch(&hub.url, &path).await? == Some(invoice.clone()));
    let served = ann
        .get(path.trim_start_matches('/').split('?').next().unwrap_or_default(), &[("name", "a\r\nb.html")])
        .await?;
    let headers = ["content-type", "content-disposition", "x-content-type-options", "cache-control"];
    assert_eq!(
        headers.map(|name| served.header(name)),
        ["application/pdf", "attachment; filename*=UTF-8''ab.html.pdf", "nosniff", "private, no-store"]
    );
    assert!(path.ends_with(".pdf?name=Rechnung%20M%C3%A4rz%20%22%3Cb%3E%22.pdf"), "{path}");
    assert_eq!(fetch(&hub.url, &path.replacen(".pdf", "_HI.pdf", 1)).await?, None);
    let as_picture = fetch(&hub.url, &path.replacen(".pdf", ".jpg", 1)).await?.unwrap_or_default();
    assert!(as_picture.starts_with(b"\x89PNG"), "only the placeholder is shown");

    let heic = b"\0\0\0\x18ftypheic\0\0\0\0mif1heic".to_vec();
    for (route, file, reason) in [
        (format!("documents?forum={forum}&name=a.pdf"), b"<html><script>".to_vec(), "PDF files and pictures"),
        (format!("documents?forum={forum}"), noise(1)?, "not a PDF"),
        (format!("documents?forum={forum}"), invoice[..MIB].to_vec(), "incomplete"),
        (format!("documents?forum={forum}"), pdf("x", 10 * MIB + 1), "up to 10 MiB"),
        ("documents?forum=lobby".to_owned(), pdf("x", 100), "Only a support desk"),
        ("documents".to_owned(), pdf("x", 100), "`forum` is missing"),
        ("images".to_owned(), heic, "send it as a JPEG"),
    ] {
        let refused = ann.api_with(&format!("POST {route}"), &[], file).await?;
        assert!(refused.status == 400 && refused.body.contains(reason), "{reason}: {refused:?}");
    }
    hub.done("bounds set visitor-image-bytes=11MiB").await?;
    let over_quota = upload(&ann, &forum, "b.pdf", &pdf("second", 2 * MIB)).await.unwrap_err();
    assert!(over_quota.to_string().contains("11 MiB"), "{over_quota}");

    // The team sends one in a note. Neither gets public when its address does.
    let own = conversations(&owner, &desk).await?[0]["forum"].take();
    let internal = upload(&owner, &forum, "name-31b8.pdf", &pdf("internal-9a02", 1000)).await?;
    let note = json!({"forum": own, "text": format!("note-64d7 {}{internal}", hub.url), "to_staff": true});
    owner.call("POST messages", note).await?;
    let aloud = ann.write("square", &format!("said aloud {}{path}", hub.url)).await?;
    let vera_has = |text: &str| !files_with(&volunteer.data_dir(), text.as_bytes()).is_empty();
    eventually("Vera has the public text", PATIENCE, || async {
        ensure!(vera_has("said aloud") && vera_has("<encrypted 1 "), "not yet");
        Ok(())
    })
    .await;
    hub.done("erase wait").await?;
    for marker in ["invoice-77c3", "internal-9a02", "name-31b8", "note-64d7"] {
        assert!(!vera_has(marker), "{marker}");
    }

    let folder = tempfile::tempdir()?;
    let out = folder.path().join("out");
    hub.done(&format!("move-out {} --with-private", out.display())).await?;
    let moved = files_with(&out, b"invoice-77c3");
    assert!(moved.len() == 1 && fs::read(&moved[0])? == invoice, "{moved:?}");
    assert!(files_with(&out, b"internal-9a02").is_empty());

    ann.call(&format!("DELETE messages/{id}?forum={forum}"), "").await?;
    ann.call(&format!("DELETE messages/{aloud}?forum=square"), "").await?;
    assert_eq!(fetch(&hub.url, &path).await?, None);
    hub.done("erase wait").await?;
    assert!(files_with(&hub.data_dir(), b"invoice-77c3").is_empty());
    Ok(())
}
