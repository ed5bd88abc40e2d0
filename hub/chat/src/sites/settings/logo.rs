//! Makes a site's logo from an uploaded image, which has passed all checks of images by then.
//!
//! The hubs keep a small copy with the site, so the logo needs no peer, and goes when the site goes.

use bytes::Bytes;
use data_encoding::BASE64;
use image::{DynamicImage, ImageFormat, codecs::jpeg::JpegEncoder};
use loop_hub_fleet::content::Content;
use loop_hub_gateway::{CallError, SiteError};
use loop_proto::{
    content::ContentHash,
    uploads::{UploadName, Variant},
    v1,
};
use loop_raft_store::machine::sites::SiteRole;
use tokio::{task::spawn_blocking, time::timeout_at};

use super::{
    super::context::Context,
    store::{edit, load},
    table::{LOGO_PREFIX, Stored},
};

/// These are three times the pixels that a logo gets in the chat's heading, for sharp screens.
const WIDTH_MAX: u32 = 336;
const HEIGHT_MAX: u32 = 96;
/// A logo comes with each chat page. It gets the first quality at which it fits, and even noise fits at the last.
const JPEG_BYTES_MAX: usize = 16 << 10;
const QUALITIES: [u8; 4] = [92, 80, 50, 10];

const NO_IMAGE: SiteError = SiteError::NotFound(
    "a logo is the URL of an image that you have uploaded: post the file to /api/v1/images, or choose it at /sites",
);

/// A logo, or by default the lack of one.
#[derive(Default)]
pub struct Logo {
    data_url: String,
    source: Bytes,
}

impl Logo {
    pub fn put_into(&self, extras: &mut v1::SiteExtras) {
        extras.logo.clone_from(&self.data_url);
        extras.logo_source = self.source.clone();
    }
}

/// Returns the logo that a change asks for, or `None` if the logo stays as it is.
pub async fn prepare(
    cx: &Context<'_>,
    content: &Content,
    asked: Option<String>,
) -> Result<Option<Logo>, SiteError> {
    let Some(url) = asked else { return Ok(None) };
    // A program may send back all the settings that it has read.
    if url == load(cx, SiteRole::Moderator)?.2.extras.logo {
        return Ok(None);
    }
    cx.require(SiteRole::Owner)?;
    if url.trim().is_empty() {
        return Ok(Some(Logo::default()));
    }

    let (name, _) = UploadName::each_in(&url).find(|(name, _)| !name.is_document).ok_or(NO_IMAGE)?;
    // Everybody sees a logo, so an owner must not make one of somebody else's private image.
    if cx.role != SiteRole::Operator && cx.user() != Some(name.user) {
        return Err(NO_IMAGE);
    }
    let file = cx.read(|state| Some(state.uploads().upload(name)?.small.clone())).ok_or(NO_IMAGE)?;
    let path = name.path(Variant::Small);
    let jpeg = timeout_at(cx.deadline, content.fetch_plain(&path, &file))
        .await
        .map_err(|_| CallError::Timeout)??;

    let small = spawn_blocking(move || shrink(&jpeg)).await.ok().flatten().ok_or(NO_IMAGE)?;
    Ok(Some(Logo {
        data_url: format!("{LOGO_PREFIX}{}", BASE64.encode(&small)),
        source: file.served_hash().to_bytes(),
    }))
}

/// Removes the logos that were made of an image which an operator erases.
pub async fn erase(cx: &Context<'_>, hashes: &[ContentHash]) -> Result<(), SiteError> {
    let all = cx.read(|state| state.sites().extras().clone());
    let is_erased = |extras: &v1::SiteExtras| hashes.iter().any(|hash| extras.logo_source == hash.0[..]);
    let sites = Vec::from_iter(all.after(None).filter(|(_, extras)| is_erased(extras)).map(|(site, _)| site));
    for site in sites {
        let remove = |stored: &mut Stored| Logo::default().put_into(&mut stored.extras);
        edit(&Context { scope: Some(site), claim: None, ..*cx }, (SiteRole::Operator, "erase_image"), remove)
            .await?;
    }
    Ok(())
}

fn shrink(jpeg: &[u8]) -> Option<Vec<u8>> {
    let mut picture = image::load_from_memory_with_format(jpeg, ImageFormat::Jpeg).ok()?;
    if picture.width() > WIDTH_MAX || picture.height() > HEIGHT_MAX {
        picture = picture.thumbnail(WIDTH_MAX, HEIGHT_MAX);
    }
    QUALITIES
        .into_iter()
        .filter_map(|quality| encode(&picture, quality))
        .find(|jpeg| jpeg.len() <= JPEG_BYTES_MAX)
}

fn encode(picture: &DynamicImage, quality: u8) -> Option<Vec<u8>> {
    let mut jpeg = Vec::new();
    JpegEncoder::new_with_quality(&mut jpeg, quality).encode_image(&picture.to_rgb8()).ok()?;
    Some(jpeg)
}

#[cfg(test)]
mod tests {
    use image::{Rgb, RgbImage};

    use super::*;

    #[test]
    fn an_image_of_any_shape_and_detail_gives_a_logo() {
        for (size, expected) in
            [((336, 96), (336, 96)), ((200, 200), (96, 96)), ((800, 1), (336, 1)), ((20, 10), (20, 10))]
        {
            let mut seed = 1_u32;
            let noise = RgbImage::from_fn(size.0, size.1, |_, _| {
                seed = seed.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
                Rgb([24, 16, 8].map(|shift| (seed >> shift) as u8))
            });
            let logo =
                image::load_from_memory(&shrink(&encode(&noise.into(), 95).unwrap()).unwrap()).unwrap();
            assert_eq!((logo.width(), logo.height()), expected);
        }
    }
}
