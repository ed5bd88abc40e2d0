//! Has an authority give this hub the certificate for browsers, and another one in time (ACME, RFC 8555).
//!
//! The authority looks itself who answers at the port for browsers (tls-alpn-01, RFC 8737), so that nothing else must be set up, and the
//! name must lead to this hub alone. Each hub has a name and a certificate of its own, and knows nothing of the others'.

mod client;
mod renewal_info;

use std::{io, path::Path, time::Duration};

use futures::future::BoxFuture;
use instant_acme::{
    Account, AuthorizationStatus, CertificateIdentifier, ChallengeType, Error, Identifier, Key, NewOrder,
    Order, OrderStatus, RetryPolicy,
};
use loop_hub_consensus::{
    duties::{self, Duty, Failure, RunsOn, Work},
    log::AgreedLog,
    raft::HubRaftNode,
};
use loop_net::{
    io::Io,
    private_file,
    tls::{CertificateFiles, Https},
};
use loop_proto::problems::{Action, Urgency};
use rcgen::{KeyPair, PKCS_ECDSA_P256_SHA256};
use rustls::pki_types::{CertificateDer, PrivatePkcs8KeyDer, pem::PemObject};
use tokio::{task::spawn_blocking, time::sleep};

use self::{
    client::{Client, other},
    renewal_info::RenewalInfo,
};

/// An authority that gives certificates to whoever can be reached by a name.
#[derive(Clone, Debug)]
pub struct AcmeConfig {
    /// The name.
    pub name: String,
    /// The address at which the authority says how it is asked.
    pub directory: String,
}

/// How often it is looked whether another certificate is due.
const LOOK_EVERY: Duration = Duration::from_secs(6 * 3600);
const MINUTE: Duration = Duration::from_secs(60);
const DAY: Duration = Duration::from_secs(86_400);
/// The file with the account's key, beside the certificate's.
pub const ACCOUNT_KEY: &str = "account.pem";
/// This file, beside the certificate's, has the directory of the authority that has given it.
pub const ISSUER_FILE: &str = "issued-by";

const CERTIFICATE: Duty = Duty {
    name: "certificate",
    about: "renews the certificate for browsers",
    runs_on: RunsOn::EveryHub,
    every: LOOK_EVERY,
    patience: Duration::from_secs(3600),
    remedy: Action::ReadLog,
};

/// Keeps the certificate for browsers good.
pub struct Renewal {
    /// Who gives it, and for which name.
    pub config: AcmeConfig,
    /// Where it is kept.
    pub files: CertificateFiles,
    /// What shows it to browsers, and its proof to the authority.
    pub https: Https,
    /// The way to the authority.
    pub io: Io,
}

/// The work of the duty [`CERTIFICATE`].
struct Attempts<'a> {
    renewal: &'a Renewal,
    /// This is chosen once. A new choice at each check would favour the start of the authority's window.
    permille: u64,
    failures: u32,
    pause: Duration,
}

impl<'a> Attempts<'a> {
    fn new(renewal: &'a Renewal) -> Self {
        Self { renewal, permille: renewal.io.random_below(1000) as u64, failures: 0, pause: Duration::ZERO }
    }

    async fn attempt(&mut self) -> Result<(), Failure> {
        let renewal = self.renewal;
        let (checked, rate_limit) = match Client::new(renewal.io.clone()).await {
            Ok(client) => (renewal.check(&client, self.permille).await, client.rate_limit()),
            Err(error) => (Err(error), None),
        };
        let error = match checked {
            Ok(pause) => {
                self.failures = 0;
                self.pause = pause;
                return Ok(());
            }
            Err(error) => error,
        };

        self.pause = backoff(self.failures, rate_limit);
        self.failures += 1;
        tracing::warn!(
            name = renewal.config.name, %error, again_in_s = self.pause.as_secs(),
            "browsers are shown the certificate from before, because no authority has given another one: it must reach this hub at port \
             443 of its name"
        );
        let sentence = format!(
            "the authority has given no new certificate ({error}): it must reach this hub at port 443 of its name. The hub tries again \
             by itself, and at each start"
        );
        Err(Failure::alarm(Urgency::NotUrgent, sentence))
    }
}

impl Work for Attempts<'_> {
    fn pass(&mut self) -> BoxFuture<'_, Result<(), Failure>> {
        Box::pin(self.attempt())
    }

    fn pause(&self) -> Option<Duration> {
        Some(self.pause)
    }
}

impl Renewal {
    /// Runs for as long as the hub does, and tells no status how it fares.
    pub fn run(self) -> BoxFuture<'static, ()> {
        // Boxed, so that the ACME client is compiled in this crate.
        Box::pin(async move {
            let mut attempts = Attempts::new(&self);
            loop {
                // A failure is in the log.
                let _ = attempts.pass().await;
                sleep(attempts.pause).await;
            }
        })
    }

    /// Does the same as a duty of the hub.
    pub fn run_as_duty(self, log: AgreedLog, raft: HubRaftNode) -> BoxFuture<'static, ()> {
        Box::pin(
            async move { duties::run(&CERTIFICATE, &log, &raft, &|| Box::new(Attempts::new(&self))).await },
        )
    }

    /// Renews the certificate if that is due. Returns the time until the next check.
    async fn check(&self, client: &Client, permille: u64) -> Result<Duration, Error> {
        let (files, name, now_s) = (self.files.clone(), self.config.name.clone(), self.io.now_ms() / 1000);
        let is_due = spawn_blocking(move || files.is_due(&name, now_s)).await.unwrap_or(false);
        let path = self.files.key.with_file_name(ISSUER_FILE);
        let directory = self.config.directory.clone();
        let is_of_other = spawn_blocking(move || is_of_other_authority(&path, &directory))
            .await
            .map_err(other)?
            .map_err(other)?;
        if is_of_other {
            tracing::info!(
                "the certificate is from another authority than --acme-directory names, so a new one is ordered"
            );
            self.renew(client, None).await?;
            return Ok(LOOK_EVERY);
        }

        let info = self.renewal_info(client).await;
        let left_s = info.as_ref().map_or(u64::MAX, |info| info.renew_at(permille).saturating_sub(now_s));
        if is_due || left_s == 0 {
            self.renew(client, info.map(|info| info.certificate)).await?;
            return Ok(LOOK_EVERY);
        }
        let ask_again = info.and_then(|info| info.retry_after).unwrap_or(LOOK_EVERY);
        Ok(ask_again.clamp(MINUTE, DAY).min(Duration::from_secs(left_s)))
    }

    /// The authority's advice about the current certificate. Without it, only the certificate's age decides.
    async fn renewal_info(&self, client: &Client) -> Option<RenewalInfo> {
        if self.https.is_self_made() {
            return None;
        }
        let path = self.files.certificate.clone();
        let current = spawn_blocking(move || CertificateDer::from_pem_file(path)).await.ok()?.ok()?;
        let fetched = RenewalInfo::fetch(client, &self.config.directory, &current).await;
        fetched
            .inspect_err(|error| tracing::info!(%error, "no renewal information (ARI) is available"))
            .ok()?
    }

    async fn renew(&self, client: &Client, replaces: Option<CertificateIdentifier<'_>>) -> Result<(), Error> {
        let (certificate, key) = self.order(client, replaces).await?;
        let (files, https) = (self.files.clone(), self.https.clone());
        let directory = self.config.directory.clone();
        let taken = spawn_blocking(move || {
            files.replace(&certificate, &key)?;
            private_file::replace(&files.key.with_file_name(ISSUER_FILE), directory.as_bytes())?;
            https.look().map_err(io::Error::other)
        });
        taken.await.map_err(other)?.map_err(other)?;
        tracing::info!(name = self.config.name, "an authority has given a new certificate for browsers");
        Ok(())
    }

    /// A certificate with its chain, and its key.
    async fn order(
        &self,
        client: &Client,
        replaces: Option<CertificateIdentifier<'_>>,
    ) -> Result<(String, String), Error> {
        let account = self.account(client).await?;
        let names = [Identifier::Dns(self.config.name.clone())];
        let mut order = match replaces {
            Some(replaces) => match account.new_order(&NewOrder::new(&names).replaces(replaces)).await {
                // The certificate may belong to another account or name, or an earlier order may have claimed it.
                Err(_) if client.rate_limit().is_none() => account.new_order(&NewOrder::new(&names)).await?,
                ordered => ordered?,
            },
            None => account.new_order(&NewOrder::new(&names)).await?,
        };
        self.prove(&mut order).await?;
        let patience = RetryPolicy::new();
        if order.poll_ready(&patience).await? != OrderStatus::Ready {
            return Err(refusal(&mut order).await);
        }
        let key = order.finalize().await?;
        Ok((order.poll_certificate(&patience).await?, key))
    }

    /// Registers the stored key. An authority that knows the key returns its account (RFC 8555, section 7.3.1).
    async fn account(&self, client: &Client) -> Result<Account, Error> {
        let path = self.files.key.with_file_name(ACCOUNT_KEY);
        let load = move || account_key(&path).map_err(|error| other(format!("{}: {error}", path.display())));
        let der = spawn_blocking(load).await.map_err(other)??;
        let key = (Key::from_pkcs8_der(der.clone_key())?, der.into());
        let builder = Account::builder_with_http(Box::new(client.clone()));
        Ok(builder.create_from_key(key, self.config.directory.clone()).await?.0)
    }

    /// Has the authority see that this hub answers at its name.
    async fn prove(&self, order: &mut Order) -> Result<(), Error> {
        let mut all = order.authorizations();
        while let Some(asked) = all.next().await {
            let mut asked = asked?;
            // Authorities reuse an account's recent validations, and refuse to repeat them.
            if asked.status == AuthorizationStatus::Valid {
                continue;
            }
            let challenge = asked.challenge(ChallengeType::TlsAlpn01);
            let mut challenge = challenge.ok_or(Error::Unsupported("tls-alpn-01"))?;
            let agreed = challenge.key_authorization();
            let proof: [u8; 32] = agreed.digest().as_ref().try_into().map_err(other)?;
            self.https.prove(&self.config.name, &proof).map_err(other)?;
            challenge.set_ready().await?;
        }
        Ok(())
    }
}

/// The wait after a failure that follows `failures` others: 1, 10 and 100 minutes, then a day.
fn backoff(failures: u32, rate_limit: Option<Duration>) -> Duration {
    let own = if failures < 3 { MINUTE * 10_u32.pow(failures) } else { DAY };
    own.max(rate_limit.unwrap_or_default().min(7 * DAY))
}

/// Returns whether the certificate was ordered from another directory. One from before this was noted counts as this directory's.
fn is_of_other_authority(issuer_file: &Path, directory: &str) -> io::Result<bool> {
    match private_file::read(issuer_file)? {
        Some(noted) => Ok(noted != directory),
        None => private_file::replace(issuer_file, directory.as_bytes()).map(|()| false),
    }
}

/// Reads the account's key. A new one is stored before any authority sees it.
fn account_key(path: &Path) -> io::Result<PrivatePkcs8KeyDer<'static>> {
    let pem = match private_file::read(path)? {
        Some(pem) => pem,
        None => {
            let key = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256).map_err(io::Error::other)?;
            let pem = key.serialize_pem();
            private_file::replace(path, pem.as_bytes())?;
            pem
        }
    };
    PrivatePkcs8KeyDer::from_pem_slice(pem.as_bytes()).map_err(io::Error::other)
}

/// What the authority has seen instead of this hub.
async fn refusal(order: &mut Order) -> Error {
    let mut all = order.authorizations();
    while let Some(Ok(mut asked)) = all.next().await {
        let said = asked
            .refresh()
            .await
            .ok()
            .and_then(|now| now.challenges.iter().find_map(|one| one.error.clone()));
        if let Some(problem) = said {
            return problem.into();
        }
    }
    other("the authority has refused, and does not say why")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retries_back_off_and_obey_rate_limits() {
        assert_eq!(
            [0, 1, 2, 3, 99].map(|failures| backoff(failures, None).as_secs()),
            [60, 600, 6_000, 86_400, 86_400]
        );
        let limited = |seconds| backoff(0, Some(Duration::from_secs(seconds))).as_secs();
        assert_eq!([1, 3_600, u64::MAX].map(limited), [60, 3_600, 7 * 86_400]);
    }
}
