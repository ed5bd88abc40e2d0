//! The options of the cluster that an operator has set, in a backup. The others come from the hubs' own options again.

use std::collections::BTreeMap;

use loop_admin::{Admin, AdminError};
use loop_proto::v1;

/// These options are valid only together. The first two also belong to one account at the mail provider.
const MAIL: [&str; 3] = ["smtp-url", "mail-from", "public-url"];
const OPERATOR: &str = "operator";
/// The hubs show a URL with this in place of its password.
const HIDDEN_PASSWORD: &str = ":***@";
/// A restored URL has this in place of its password. No valid URL has it.
pub const LOST_PASSWORD: &str = ":???@";

/// This has the values by their names. `None` stands for an option's default.
pub type SavedOptions = BTreeMap<String, Option<String>>;

/// Returns the options in force. Hubs of release 1.0.0 have none.
async fn in_force(admin: &Admin) -> Result<Vec<v1::OptionInForce>, AdminError> {
    match admin.configure(Vec::new()).await {
        Err(AdminError::Impossible(_)) => Ok(Vec::new()),
        answer => answer,
    }
}

/// Returns the options for a backup. The hubs never tell the mail password.
pub async fn fetch(admin: &Admin) -> Result<SavedOptions, AdminError> {
    let options = in_force(admin).await?;
    let has_own_mail =
        options.iter().any(|one| one.source == OPERATOR && MAIL[..2].contains(&one.name.as_str()));
    let is_saved =
        |one: &v1::OptionInForce| one.source == OPERATOR || has_own_mail && MAIL.contains(&one.name.as_str());
    Ok(options.into_iter().filter(is_saved).map(|one| (one.name, one.value)).collect())
}

/// Sets the saved options for which the cluster has no value. Returns sentences about what is left out.
pub async fn restore(admin: &Admin, saved: &SavedOptions) -> Result<Vec<String>, AdminError> {
    if saved.is_empty() {
        return Ok(Vec::new());
    }
    let here = in_force(admin).await?;
    let is_set = |name: &str| here.iter().any(|one| one.name == name && one.source != "default");
    let is_wanted = |name: &str| !is_set(name) && (name != MAIL[1] || !is_set(MAIL[0]));

    let mut left_out = Vec::new();
    let mut changes = Vec::new();
    for (name, value) in saved.iter().filter(|(name, _)| is_wanted(name)) {
        if name == "plugin-peers" && value.is_some() {
            left_out.push(
                "the option plugin-peers, because peers have other ids here: set it with `hubctl config set`"
                    .to_owned(),
            );
            continue;
        }
        // The default of this option is the new server's `--domain`. The saved one may name a host that is gone.
        if name == MAIL[2]
            && let Some(domain) = here.iter().find(|one| one.name == *name).and_then(|one| one.value.as_ref())
        {
            if value.as_ref().is_some_and(|saved| saved != domain) {
                left_out.push(format!(
                    "the option public-url, because links lead to this server's --domain, {domain}"
                ));
            }
            continue;
        }
        let value = value.as_ref().map(|value| value.replace(HIDDEN_PASSWORD, LOST_PASSWORD));
        if value.as_ref().is_some_and(|value| value.contains(LOST_PASSWORD)) {
            left_out
                .push("the mail password, which no backup has: enter it again in the dashboard".to_owned());
        }
        changes.push(v1::OptionChange { name: name.clone(), value });
    }

    let names = Vec::from_iter(changes.iter().map(|change| change.name.as_str())).join(", ");
    match admin.configure(changes).await {
        Ok(_) => {}
        Err(error @ AdminError::Unreachable { .. }) => return Err(error),
        Err(error) => left_out.push(format!("the options {names} ({error})")),
    }
    Ok(left_out)
}
