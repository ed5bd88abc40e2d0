//! How people become owners and moderators, and what ends with their role.

use anyhow::{Context, Result};
use loop_sim_tests::{
    installation::Installation,
    site::{Person, invitation_in},
};
use serde_json::{Value, json};

use crate::moderation::Site;

#[tokio::test(flavor = "multi_thread")]
async fn an_invitation_works_once_and_until_it_is_revoked() -> Result<()> {
    let site = Site::new(json!({})).await?;
    let Site { hub, id, ian, owner, .. } = &site;
    let (ben, cleo) =
        (Person::with_account(&hub.url, "Ben", 3).await?, Person::with_account(&hub.url, "Cleo", 4).await?);
    let accept = async |person: &Person, token: &Value| {
        anyhow::Ok(person.ask(id, "", &json!({"accept_invitation": {"token": token}})).await?.status)
    };

    let link = hub.done(&format!("site invite {id}")).await?["link"].take();
    let token = json!(
        link.as_str().and_then(|link| link.split_once(&format!("/sites#join={id}."))).context("no link")?.1
    );
    for (person, token, status) in [
        (ian, &token, 401),
        (&ben, &json!("0"), 404),
        (owner, &token, 200),
        (&ben, &token, 200),
        (&cleo, &token, 404),
    ] {
        assert_eq!(accept(person, token).await?, status, "{}", person.name);
    }
    let staff = site.act(json!({"show": {}})).await?["sites"][0]["staff"].take();
    assert_eq!((&staff[1]["email"], &staff[1]["unconfirmed"]), (&json!(ben.email()), &json!(true)));

    let made = site.act(json!({"invite_moderator": {}})).await?;
    site.act(json!({"revoke_invitation": {"id": made["sites"][0]["invitations"][0]["id"]}})).await?;
    assert_eq!(accept(&cleo, &made["token"]).await?, 404);

    // A former owner must not come back by a link of their own.
    let made = site.act(json!({"invite_moderator": {}})).await?;
    ben.accept(&hub.done(&format!("site transfer {id} {}", ben.email())).await?).await?;
    assert_eq!(accept(owner, &made["token"]).await?, 404);
    Ok(())
}

/// Returns the status with which the hub answers a person who follows the link in `answer`, and adds `fields` to the request.
async fn follow(person: &Person, answer: &Value, mut fields: Value) -> Result<u16> {
    let (site, token) = invitation_in(answer)?;
    fields["token"] = token.into();
    Ok(person.api("POST site", json!({"site": site, "action": {"accept_invitation": fields}})).await?.status)
}

/// Logs a person in with their own address and this password.
async fn log_in(person: &mut Person, password: &str) -> Result<()> {
    let login = person.call("POST login", json!({"email": person.email(), "password": password})).await?;
    login["session"].as_str().context("no session")?.clone_into(&mut person.session);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stranger_who_has_registered_an_address_gets_none_of_its_roles() -> Result<()> {
    const OWN: &str = "the password of the real Ann";
    let hub = Installation::standalone().await?;
    let (mut ann, customer) = (Person::new(&hub.url, "Ann", 1)?, Person::new(&hub.url, "Ian", 2)?);
    let stranger = Person::with_account(&hub.url, "Ann", 3).await?;
    let may_manage = async |person: &Person, site: &str| {
        anyhow::Ok(person.ask(site, "", &json!({"show": {}})).await?.status == 200)
    };

    // The desk works before anybody owns it.
    let made =
        hub.done("site create Tea --owner ann@example.org --origin https://example.org --desk").await?;
    let site = made["id"].as_str().context("no id")?;
    customer.write(&format!("{site}/chat"), "my order is 4711").await?;
    assert_eq!(made["staff"], json!([]));
    assert!(!may_manage(&stranger, site).await?);
    let added = hub.hubctl(&format!("site add-moderator {site} ann@example.org")).await?;
    assert!(added.code != Some(0) && added.err.contains("has not confirmed"), "{added:?}");

    // Nobody can change the address in a link, and an account loses its address only on purpose.
    let forged = json!({"link": format!("{}6d", made["link"].as_str().context("no link")?)});
    let replacing = || json!({"password": OWN, "replace_account": true});
    assert_eq!(follow(&ann, &forged, replacing()).await?, 404);
    assert_eq!(follow(&ann, &made, json!({})).await?, 401);
    assert_eq!(follow(&ann, &made, json!({"password": "short", "replace_account": true})).await?, 400);
    assert_eq!(follow(&ann, &made, json!({"password": OWN})).await?, 409);
    let strangers_user = stranger.user().await?;

    assert_eq!(follow(&ann, &made, replacing()).await?, 200);
    assert_eq!(follow(&ann, &made, replacing()).await?, 404);
    log_in(&mut ann, OWN).await?;
    assert_ne!(ann.user().await?, strangers_user, "the link must not open somebody else's account");
    assert!(!may_manage(&stranger, site).await?);
    assert!(Person::with_account(&hub.url, "Ann", 3).await.is_err());
    let listed = ann.act(site, "", json!({"list_conversations": {}})).await?;
    let conversation = listed["conversations"][0]["forum"].as_str().context("no conversation")?;
    assert!(ann.read(conversation).await?.concat().contains("my order is 4711"));

    // A transfer ends the former owner's role at once, and the next one ends its link.
    let ben = Person::with_account(&hub.url, "Ben", 4).await?;
    let first = hub.done(&format!("site transfer {site} ben@example.org")).await?;
    assert!(!may_manage(&ann, site).await? && !may_manage(&ben, site).await?);
    let second = hub.done(&format!("site transfer {site} cleo@example.org")).await?;
    assert_eq!(follow(&ben, &first, json!({})).await?, 404);
    let mut cleo = Person::new(&hub.url, "Cleo", 5)?;
    assert_eq!(follow(&cleo, &second, json!({"password": OWN})).await?, 200);
    log_in(&mut cleo, OWN).await?;
    assert!(may_manage(&cleo, site).await?);

    // The same holds for a forum outside sites, and a rotation ends its link.
    customer.write("garden", "hello").await?;
    let forum = hub.done("forum show --name garden").await?["forum"].take();
    let owns = async |person: &Person| {
        anyhow::Ok(person.get("session", &[("passcode", "garden")]).await?.json()["owner"] == true)
    };
    let leaked = hub.done(&format!("forum owner f{forum} ben@example.org")).await?;
    assert!(!owns(&ben).await?);
    hub.done("rotate --yes").await?;
    assert_eq!(follow(&cleo, &leaked, json!({})).await?, 404);
    let named = hub.done(&format!("forum owner f{forum} ben@example.org")).await?;
    ben.accept(&named).await?;
    assert_eq!(follow(&cleo, &named, json!({})).await?, 404);
    assert!(owns(&ben).await? && !owns(&cleo).await?);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_staff_are_made_subscribers_and_only_while_they_are_of_it() -> Result<()> {
    let site = Site::new(json!({})).await?;
    let Site { hub, id, owner, forum, .. } = &site;
    for (name, address, is_site_removed) in [("Ben", 3, false), ("Cleo", 4, true)] {
        let person = Person::with_account(&hub.url, name, address).await?;
        person.write(forum, "hello").await?;
        let user_id = person.user().await?;
        let choose =
            [("passcode", &**forum), ("email-opt", &owner.email()), ("users", &format!("1:{user_id}"))];
        let is_subscribed = async || {
            anyhow::Ok(person.get("session", &[("passcode", forum)]).await?.json()["subscribed"] == true)
        };
        owner.form("confirm.php", &choose, &[]).await?;
        assert!(!is_subscribed().await?, "they would see nothing of what is written to the owners");

        owner.invite(id, &person).await?;
        owner.form("confirm.php", &choose, &[]).await?;
        assert!(is_subscribed().await?);
        site.act(if is_site_removed {
            json!({"remove_site": {}})
        } else {
            json!({"remove_moderator": {"user_id": user_id}})
        })
        .await?;
        assert!(!is_subscribed().await?);
    }
    Ok(())
}
