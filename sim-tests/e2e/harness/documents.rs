//! Sends PDF files as a browser does.

use anyhow::{Context, Result, ensure};

use crate::{client::client, installation::PATIENCE, site::Person};

/// Returns a PDF file of about this size. Each half of it has the marker.
pub fn pdf(marker: &str, size: usize) -> Vec<u8> {
    let padding = " ".repeat(size.saturating_sub(2 * marker.len() + "%PDF-1.7\n%%EOF".len()));
    format!("%PDF-1.7\n{marker}{padding}{marker}%%EOF").into_bytes()
}

/// Uploads a file for a desk's forum, and returns the path and the query of its URL. `name` is as it stands in a query.
pub async fn upload(sender: &Person, forum: &str, name: &str, file: &[u8]) -> Result<String> {
    let answer = sender.api_with(&format!("POST documents?forum={forum}&name={name}"), &[], file).await?;
    ensure!(answer.status == 201, "{answer:?}");
    let url = answer.json()["url"].as_str().context("no url")?.to_owned();
    Ok(url.strip_prefix(&sender.hub).context("an address of another hub")?.to_owned())
}

/// Returns the file that a hub serves at this path, or `None` if it has none.
pub async fn fetch(hub: &str, path: &str) -> Result<Option<Vec<u8>>> {
    let answer = client(PATIENCE).get(format!("{hub}{path}")).send().await?;
    if answer.status() == 404 {
        return Ok(None);
    }
    Ok(Some(answer.error_for_status()?.bytes().await?.into()))
}
