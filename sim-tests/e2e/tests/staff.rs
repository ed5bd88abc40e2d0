//! How people become moderators, and what ends with their role.

use anyhow::{Context, Result};
use loop_sim_tests::site::Person;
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
    hub.done(&format!("site transfer {id} {}", ben.email())).await?;
    assert_eq!(accept(owner, &made["token"]).await?, 404);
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
