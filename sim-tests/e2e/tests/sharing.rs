//! Browsers that pass pictures, sounds and search results to one another, in a forum whose owner wants that.

use std::fs;

use anyhow::{Result, ensure};
use loop_sim_tests::{
    browser,
    client::{Commit, Visitor},
    expect::{eventually, unique},
    hubctl,
    images::{photo, upload},
    system::System,
};

use crate::{
    accounts::{becomes, says},
    uploads::SOON,
};

/// Twenty minutes with a byte for each sample: so long that it is published in pieces, no two of which are alike.
fn sound() -> Vec<u8> {
    let samples = (0..1200_u32).map(|second| [second as u8; 8000]).collect::<Vec<_>>().concat();
    let size = samples.len() as u32;
    let bytes = |fields: &[u32]| fields.iter().flat_map(|field| field.to_le_bytes()).collect::<Vec<u8>>();
    let format = bytes(&[16, 1 | (1 << 16), 8000, 8000, 1 | (8 << 16)]);
    let head = [&b"RIFF"[..], &bytes(&[size + 36]), b"WAVEfmt ", &format, b"data", &bytes(&[size])].concat();
    [head, samples].concat()
}

// Shows fugitive 01, 14, 17, 18, 23, 24, 27, 28, 32, 33, 35, 45, 61, 67.
#[tokio::test(flavor = "multi_thread")]
async fn pictures_come_from_other_pages_and_a_liar_is_not_believed() -> Result<()> {
    let system = &mut System::start().await?;
    // As large as messages show it: hubs have little to do for it.
    let (hub, forums, file) = (system.hub(0), unique("ajps_browser_"), photo(800, 450)?);
    let forum = browser::forum_of("assist", &forums);
    let (stranger, address) =
        (Visitor::arrive(&hub, &forum).await?, format!("{}@example.org", unique("ann")));
    let log_in = [("email-opt", address.as_str()), ("pd", "correct horse")];
    let (_, ann) = eventually("an account", SOON, || becomes(&hub, &stranger, &log_in)).await;
    // More than a search shows at once.
    for number in 1..=21 {
        ann.commit(&hub, &Commit::new(number, &format!("tea number {number}."))).await?;
    }
    let told = says(&hub, &ann, &[log_in[0], ("setforumassist", "on")]).await?;
    ensure!(told.starts_with("LOGGED_IN,"), "{told}");
    let site = system.folder().join("sounds");
    fs::create_dir_all(&site)?;
    fs::write(site.join("talk.wav"), sound())?;
    hubctl::done(system, 0, &format!("static publish {}", site.display())).await?;
    let address = eventually("uploaded", SOON, || upload(&hub, ann.session(), &file)).await;
    ann.commit(&hub, &Commit::new(22, &format!("look at this {address}"))).await?;
    browser::tell(&["assist"], &system.hubs(), &system.ops(0), &forums).await?;
    system.assert_nobody_fell();
    Ok(())
}
