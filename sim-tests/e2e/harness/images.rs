//! Shares images as a browser does.

use std::{io::Cursor, time::Duration};

use anyhow::{Context, Result, anyhow};
use image::{DynamicImage, ImageFormat, Rgb, RgbImage};
use rand::{RngExt, SeedableRng, rngs::StdRng};
use serde_json::Value;

use crate::client::{Commit, Visitor, client};

/// Longer than a hub takes for a picture before it says that it cannot: making it smaller is much work for a busy machine.
const ANSWERED_WITHIN: Duration = Duration::from_secs(65);

/// A photo of this size, as a camera makes it.
pub fn photo(width: u32, height: u32) -> Result<Vec<u8>> {
    let photo = RgbImage::from_fn(width, height, |x, y| Rgb([x as u8, y as u8, 99]));
    let mut file = Cursor::new(Vec::new());
    DynamicImage::from(photo).write_to(&mut file, ImageFormat::Jpeg)?;
    Ok(file.into_inner())
}

/// A small image of random pixels, so that no part of its file is in another one.
pub fn noise(seed: u64) -> Result<Vec<u8>> {
    let (mut random, mut file) = (StdRng::seed_from_u64(seed), Cursor::new(Vec::new()));
    RgbImage::from_fn(24, 24, |_, _| Rgb(random.random())).write_to(&mut file, ImageFormat::Jpeg)?;
    Ok(file.into_inner())
}

/// Sends a file as a browser does. Its address, or what is told instead.
pub async fn upload(hub: &str, session: &str, file: &[u8]) -> Result<String, String> {
    let head = b"--b\r\nContent-Disposition: form-data; name=\"photo\"; filename=\"a.jpg\"\r\n\r\n";
    let form = [&head[..], file, b"\r\n--b--\r\n"].concat();
    let request = client(ANSWERED_WITHIN)
        .post(format!("{hub}/upload-photo.php"))
        .header("Content-Type", "multipart/form-data; boundary=b")
        .header("Cookie", format!("PHPSESSID={session}"));
    let answer = request.body(form).send().await.map_err(|error| error.to_string())?;
    let told = answer.text().await.map_err(|error| error.to_string())?;
    let value: Value = serde_json::from_str(&told).unwrap_or_default();
    value["url"].as_str().map(str::to_owned).ok_or(told)
}

/// Uploads a small image that differs for each `number`, and shows it in a message. Returns its path.
pub async fn share(hub: &str, visitor: &Visitor, number: u32) -> Result<String> {
    let bit = |x: u32, y: u32| if number >> (x / 8 + y / 8 * 8) & 1 == 1 { 255 } else { 0 };
    let mut file = Cursor::new(Vec::new());
    RgbImage::from_fn(64, 24, |x, y| Rgb([bit(x, y); 3])).write_to(&mut file, ImageFormat::Jpeg)?;
    let address = upload(hub, visitor.session(), file.get_ref()).await.map_err(|told| anyhow!(told))?;
    visitor.commit(hub, &Commit::new(u64::from(number) + 1, &address)).await?;
    Ok(address.strip_prefix(hub).context("an address of another hub")?.to_owned())
}

/// The JPEG that a hub shows at this path.
pub async fn fetch(hub: &str, path: &str) -> Result<Vec<u8>> {
    let bytes =
        client(ANSWERED_WITHIN).get(format!("{hub}{path}")).send().await?.error_for_status()?.bytes().await?;
    image::load_from_memory_with_format(&bytes, ImageFormat::Jpeg)
        .with_context(|| format!("{path} is not shown"))?;
    Ok(bytes.into())
}
