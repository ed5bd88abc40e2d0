//! Translates the JSON of the set-up checklist into calls of [`Setup`]. All rules are behind that trait.

use std::collections::BTreeMap;

use http::HeaderMap;
use loop_net::join_code::names_only_this_machine;
use loop_proto::v1;
use serde::{Deserialize, de::DeserializeOwned};
use serde_json::{Value, json};
use tonic::Status;

use super::{orders::require_json, view};
use crate::gateway::{desk::Desk, setup::Setup};

const DAY_MS: u64 = 24 * 3_600_000;
/// The dashboard shows and changes only these options of the cluster.
const MAIL_OPTIONS: [&str; 3] = ["smtp-url", "mail-from", "public-url"];

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct SiteForm {
    name: String,
    owner: String,
    #[serde(default)]
    origin: String,
    #[serde(default)]
    desk: bool,
}

#[derive(Deserialize)]
struct ArchiveForm {
    recovery_key: String,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct InviteForm {
    owner: String,
    archive_only: bool,
    days: u32,
}

#[derive(Deserialize)]
struct RevokeForm {
    code: u32,
}

#[derive(Deserialize)]
struct MailForm {
    to: String,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct HostingForm {
    serve: Serve,
}

#[derive(Deserialize, PartialEq)]
#[serde(rename_all = "kebab-case")]
enum Serve {
    OwnSites,
    Anybody,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct PasswordForm {
    email: String,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct QuotaForm {
    name: String,
    value: u64,
}

/// Carries out the step that was posted to `path`. Like all orders it must be JSON, which no other origin can post.
pub async fn run_step(
    desk: &dyn Desk,
    path: &str,
    headers: &HeaderMap,
    body: &[u8],
) -> Result<Vec<u8>, Status> {
    require_json(headers)?;
    let setup = desk.setup();
    let done = |()| json!({});
    let reply = match path {
        "/api/site" => create_site(setup, parse(body)?).await?,
        "/api/archive/key" => json!({ "recovery_key": setup.recovery_key().await? }),
        "/api/archive" => setup.enable_archive(parse::<ArchiveForm>(body)?.recovery_key).await.map(done)?,
        "/api/invite" => invite(setup, parse(body)?).await?,
        "/api/revoke" => setup.revoke_invitation(parse::<RevokeForm>(body)?.code).await.map(done)?,
        "/api/mail" => setup.send_test_mail(parse::<MailForm>(body)?.to).await.map(done)?,
        "/api/mail/settings" => configure_mail(setup, parse(body)?).await?,
        "/api/hosting" => {
            setup.choose_hosting(parse::<HostingForm>(body)?.serve == Serve::Anybody).await.map(done)?
        }
        "/api/password" => {
            json!({ "password": setup.reset_password(parse::<PasswordForm>(body)?.email).await? })
        }
        "/api/quota" => {
            let QuotaForm { name, value } = parse(body)?;
            setup.raise_quota(name, value).await.map(done)?
        }
        _ => return Err(Status::not_found("there is no such step")),
    };
    Ok(view::json(&reply))
}

fn parse<T: DeserializeOwned>(body: &[u8]) -> Result<T, Status> {
    serde_json::from_slice(body).map_err(|error| Status::invalid_argument(error.to_string()))
}

async fn create_site(setup: &dyn Setup, form: SiteForm) -> Result<Value, Status> {
    let site = v1::CreateSite {
        name: form.name,
        origins: form.origin.split(',').map(str::to_owned).collect(),
        owner_email: form.owner,
        confinement: None,
        desk: form.desk,
    };
    let created = setup.create_site(site).await?;
    Ok(json!({ "site": view::site(&created.site), "password": created.password, "link": created.link }))
}

async fn invite(setup: &dyn Setup, form: InviteForm) -> Result<Value, Status> {
    let request = v1::MakeJoinCodeRequest {
        owner: form.owner.trim().to_owned(),
        valid_ms: u64::from(form.days) * DAY_MS,
        uses: 1,
    };
    let made = setup.invite(request, form.archive_only).await?;
    let info = made.info.unwrap_or_default();
    Ok(json!({
        "code": info.number,
        "join_code": made.code,
        "link": made.link,
        "expires_at_ms": info.expires_at_ms,
        "is_local": names_only_this_machine(&made.code),
    }))
}

/// Sets the given options, where `null` asks for the default. Returns the mail settings without their password.
async fn configure_mail(setup: &dyn Setup, form: BTreeMap<String, Option<String>>) -> Result<Value, Status> {
    if !form.keys().all(|name| MAIL_OPTIONS.contains(&name.as_str())) {
        return Err(Status::invalid_argument(format!("the mail settings are {}", MAIL_OPTIONS.join(", "))));
    }
    let changes = form.into_iter().map(|(name, value)| v1::OptionChange { name, value }).collect();
    let options = setup.configure(changes).await?.options.into_iter();
    let of_mail = options.filter(|option| MAIL_OPTIONS.contains(&option.name.as_str()));
    Ok(of_mail.map(|option| (option.name, option.value)).collect())
}

pub async fn mail_settings(desk: &dyn Desk) -> Result<Vec<u8>, Status> {
    Ok(view::json(&configure_mail(desk.setup(), BTreeMap::new()).await?))
}

pub fn hosting(desk: &dyn Desk) -> Result<Vec<u8>, Status> {
    Ok(view::json(&json!({ "serve": desk.setup().hosting() })))
}

/// Lists the bounds that count things or bytes. Those of time, and the switches, are no quotas.
pub fn quotas(desk: &dyn Desk) -> Result<Vec<u8>, Status> {
    let describe = |info: v1::BoundInfo| {
        json!({
            "name": info.name,
            "value": info.value,
            "most": info.most,
            "is_bytes": info.unit() == v1::BoundUnit::Bytes,
            "means": info.means,
        })
    };
    let is_quota = |info: &v1::BoundInfo| info.unit() != v1::BoundUnit::Ms && info.most > 1;
    let quotas: Value = desk.setup().quotas().into_iter().filter(is_quota).map(describe).collect();
    Ok(view::json(&json!({ "quotas": quotas })))
}

/// Lists the invitations under the names that `hubctl invite list --json` uses.
pub async fn invitations(desk: &dyn Desk) -> Result<Vec<u8>, Status> {
    let describe = |info: v1::JoinCodeInfo| {
        json!({
            "code": info.number,
            "owner": info.owner,
            "state": info.state().word(),
            "uses": info.uses,
            "peers": info.peers,
            "made_at_ms": info.made_at_ms,
            "expires_at_ms": info.expires_at_ms,
        })
    };
    let invitations: Value = desk.setup().invitations().await.into_iter().map(describe).collect();
    Ok(view::json(&json!({ "invitations": invitations })))
}
