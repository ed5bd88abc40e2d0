//! From whatever somebody has sent to two JPEGs of ours. Pure: bytes in, bytes out.
//!
//! Nothing of what was sent is in them but what can be seen: not where a photo was taken, and no script that a browser could find in it.

use std::io::Cursor;

use fast_image_resize::{
    FilterType, ResizeAlg, ResizeOptions, Resizer,
    images::{TypedImage, TypedImageRef},
    pixels::U8x3,
};
use image::{
    ColorType, DynamicImage, ImageDecoder, ImageError, ImageFormat, ImageReader, Limits, RgbImage,
    codecs::jpeg::JpegEncoder, metadata::Orientation,
};
use loop_proto::uploads::UPLOAD_BYTES_MAX;
use zune_jpeg::{
    JpegScale,
    zune_core::{bytestream::ZCursor, options::DecoderOptions},
};

/// Widest and highest picture that is read, pixels.
const SIDE_MAX: u32 = 12_000;
/// Most pixels of one.
const PIXELS_MAX: u64 = 40_000_000;
/// Most memory that its pixels may take, bytes.
const PIXEL_BYTES_MAX: u64 = 256 << 20;

/// How wide a picture may be, in pixels: one that is not higher than wide, and another one.
type Widths = (u32, u32);

/// How large pictures become.
struct Sizes {
    small: Widths,
    large: Widths,
    /// Both JPEGs together, at most.
    bytes_max: u64,
}

/// AtomJump's sizes, and the quality of the small one.
const SIZES: Sizes = Sizes { small: (800, 450), large: (1280, 720), bytes_max: UPLOAD_BYTES_MAX };
const SMALL_QUALITY: u8 = 75;
/// The first of these with which both fit into what peers keep of a picture.
const LARGE_QUALITIES: [u8; 4] = [95, 85, 75, 60];

/// A picture in both its sizes.
pub struct Picture {
    /// What is shown in messages, a JPEG.
    pub small: Vec<u8>,
    /// The same with more to be seen.
    pub large: Vec<u8>,
}

/// Why something cannot be shared as a picture, for whoever has sent it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Unusable {
    /// Something else, or of another kind.
    #[error("This is not a picture that can be shared here: send a JPEG, PNG, GIF or WebP file.")]
    NoPicture,
    /// iPhones save photos in this format, which no decoder here reads.
    #[error(
        "This photo is in the format HEIC, which cannot be shared here: send it as a JPEG, or send a screenshot of it."
    )]
    Heic,
    /// It would take too much to look at.
    #[error("This picture is too large: it may have 40 megapixels, and 12,000 pixels a side.")]
    TooLarge,
    /// Some of it is missing or wrong.
    #[error("This picture is damaged: save it anew and send that.")]
    Damaged,
    /// Its JPEGs are too long.
    #[error("There is too much to be seen in this picture: send a smaller part of it.")]
    TooDetailed,
    /// The machine lacks the memory or the time for it.
    #[error("This picture is too large for this server: send it with fewer pixels.")]
    TooDemanding,
}

/// Makes both sizes of a picture.
pub fn prepare(sent: &[u8]) -> Result<Picture, Unusable> {
    prepare_in(&SIZES, sent)
}

fn prepare_in(sizes: &Sizes, sent: &[u8]) -> Result<Picture, Unusable> {
    let large = decode(sent, sizes.large)?;
    let small = encode(&shrink(&large, fitting(large.dimensions(), sizes.small)), SMALL_QUALITY)?;
    for quality in LARGE_QUALITIES {
        let large = encode(&large, quality)?;
        if (small.len() + large.len()) as u64 <= sizes.bytes_max {
            return Ok(Picture { small, large });
        }
    }
    Err(Unusable::TooDetailed)
}

/// Returns the picture upright, within these widths, and on white where it is transparent. Its format follows from its first bytes, and
/// its size is checked before any pixel is read.
fn decode(sent: &[u8], widths: Widths) -> Result<RgbImage, Unusable> {
    if matches!(sent.get(4..12), Some(b"ftypheic" | b"ftypheix" | b"ftypmif1")) {
        return Err(Unusable::Heic);
    }
    let reader = ImageReader::new(Cursor::new(sent)).with_guessed_format();
    let mut reader = reader.map_err(|_| Unusable::NoPicture)?;
    // Which decoders there are depends on what else is built.
    let known = [ImageFormat::Jpeg, ImageFormat::Png, ImageFormat::Gif, ImageFormat::WebP];
    if !reader.format().is_some_and(|format| known.contains(&format)) {
        return Err(Unusable::NoPicture);
    }
    let is_jpeg = reader.format() == Some(ImageFormat::Jpeg);
    let mut limits = Limits::no_limits();
    limits.max_image_width = Some(SIDE_MAX);
    limits.max_image_height = Some(SIDE_MAX);
    limits.max_alloc = Some(PIXEL_BYTES_MAX);
    reader.limits(limits);
    let mut decoder = reader.into_decoder().map_err(unusable)?;
    let (width, height) = decoder.dimensions();
    if u64::from(width) * u64::from(height) > PIXELS_MAX || decoder.total_bytes() > PIXEL_BYTES_MAX {
        return Err(Unusable::TooLarge);
    }
    let orientation = decoder.orientation().unwrap_or(Orientation::NoTransforms);
    let size = fitting_once_turned((width, height), orientation, widths);
    let picture =
        match reduction(width, size.0).filter(|_| is_jpeg && decoder.color_type() == ColorType::Rgb8) {
            Some(scale) => decode_reduced(sent, scale)?,
            None => on_white(DynamicImage::from_decoder(decoder).map_err(unusable)?),
        };
    // Turning a picture copies it, so it is made smaller first.
    let mut picture = DynamicImage::from(shrink(&in_colour_near(picture, size), size));
    picture.apply_orientation(orientation);
    Ok(picture.into_rgb8())
}

/// Returns the smallest scale at which a JPEG of this width still has the wanted one.
fn reduction(width: u32, wanted: u32) -> Option<JpegScale> {
    let scales = [JpegScale::Eighth, JpegScale::Quarter, JpegScale::ThreeEighths, JpegScale::Half];
    scales
        .into_iter()
        .find(|scale| width as usize * scale.numerator() >= wanted as usize * scale.denominator())
}

/// Decodes a JPEG in colour at a part of its size, which takes less time and memory than all its pixels.
fn decode_reduced(jpeg: &[u8], scale: JpegScale) -> Result<DynamicImage, Unusable> {
    let options = DecoderOptions::default().set_strict_mode(false).jpeg_set_scale(scale);
    let mut decoder = zune_jpeg::JpegDecoder::new_with_options(ZCursor::new(jpeg), options);
    let pixels = decoder.decode().map_err(|_| Unusable::Damaged)?;
    let (width, height) = decoder.output_dimensions().ok_or(Unusable::Damaged)?;
    RgbImage::from_raw(width as u32, height as u32, pixels).map(DynamicImage::from).ok_or(Unusable::Damaged)
}

fn unusable(error: ImageError) -> Unusable {
    match error {
        ImageError::Limits(_) => Unusable::TooLarge,
        ImageError::Unsupported(_) => Unusable::NoPicture,
        _ => Unusable::Damaged,
    }
}

fn on_white(picture: DynamicImage) -> DynamicImage {
    if !picture.color().has_alpha() {
        return picture;
    }
    let mut pixels = picture.into_rgba8();
    for pixel in pixels.pixels_mut() {
        let [colours @ .., alpha] = &mut pixel.0;
        let opaque = u32::from(*alpha);
        for colour in colours {
            *colour = ((u32::from(*colour) * opaque + 255 * (255 - opaque)) / 255) as u8;
        }
        *alpha = 255;
    }
    DynamicImage::ImageRgba8(pixels)
}

/// Returns the size at which a picture is at most as wide as it may be once it is turned.
fn fitting_once_turned(size: (u32, u32), orientation: Orientation, widths: Widths) -> (u32, u32) {
    use Orientation::{Rotate90, Rotate90FlipH, Rotate270, Rotate270FlipH};
    let is_sideways = matches!(orientation, Rotate90 | Rotate270 | Rotate90FlipH | Rotate270FlipH);
    let turned = |(width, height)| if is_sideways { (height, width) } else { (width, height) };
    turned(fitting(turned(size), widths))
}

/// Converts a picture to RGB. That copies it, so a quick filter first brings a large one near the size that it will have.
fn in_colour_near(picture: DynamicImage, (width, height): (u32, u32)) -> RgbImage {
    if picture.width() > 4 * width {
        return picture.thumbnail_exact(2 * width, 2 * height).into_rgb8();
    }
    picture.into_rgb8()
}

fn shrink(picture: &RgbImage, (width, height): (u32, u32)) -> RgbImage {
    let mut shrunk = RgbImage::new(width, height);
    let source = TypedImageRef::<U8x3>::from_buffer(picture.width(), picture.height(), picture);
    let source = source.expect("the buffer is of that size");
    let mut target = TypedImage::from_buffer(width, height, &mut shrunk).expect("the buffer is of that size");
    let options = ResizeOptions::new().resize_alg(ResizeAlg::Convolution(FilterType::CatmullRom));
    Resizer::new().resize_typed(&source, &mut target, &options).expect("nothing is cropped");
    shrunk
}

fn fitting((width, height): (u32, u32), (landscape, portrait): Widths) -> (u32, u32) {
    let most = if height > width { portrait } else { landscape };
    if width <= most {
        return (width, height);
    }
    let scaled = u64::from(height) * u64::from(most) / u64::from(width);
    (most, u32::try_from(scaled).unwrap_or(height).max(1))
}

fn encode(picture: &RgbImage, quality: u8) -> Result<Vec<u8>, Unusable> {
    let mut jpeg = Vec::new();
    let encoded = JpegEncoder::new_with_quality(&mut jpeg, quality).encode_image(picture);
    encoded.map(|()| jpeg).map_err(|_| Unusable::Damaged)
}

#[cfg(test)]
mod tests {
    use image::{ImageEncoder, Rgb, Rgba, RgbaImage};

    use super::*;

    /// A tenth of AtomJump's in each direction: a hundredth of the work.
    const TENTH: Sizes = Sizes { small: (80, 45), large: (128, 72), bytes_max: UPLOAD_BYTES_MAX / 100 };

    /// Red on its left half, blue on its right.
    fn flag(width: u32, height: u32) -> DynamicImage {
        let colour = |x, _| if x < width / 2 { Rgb([250, 0, 0]) } else { Rgb([0, 0, 250]) };
        RgbImage::from_fn(width, height, colour).into()
    }

    fn file(picture: &DynamicImage, format: ImageFormat) -> Vec<u8> {
        let mut bytes = Cursor::new(Vec::new());
        picture.write_to(&mut bytes, format).unwrap();
        bytes.into_inner()
    }

    fn sizes(sent: &[u8]) -> [(u32, u32); 2] {
        let Picture { small, large } = prepare_in(&TENTH, sent).unwrap();
        [small, large].map(|jpeg| {
            assert_eq!(image::guess_format(&jpeg).unwrap(), ImageFormat::Jpeg);
            let picture = image::load_from_memory(&jpeg).unwrap();
            (picture.width(), picture.height())
        })
    }

    fn refused(sent: &[u8]) -> Unusable {
        prepare(sent).err().expect("it cannot be shared")
    }

    /// A PNG that says it has this size, and holds one pixel.
    fn claiming(width: u32, height: u32) -> Vec<u8> {
        let mut png = file(&flag(1, 1), ImageFormat::Png);
        png[16..20].copy_from_slice(&width.to_be_bytes());
        png[20..24].copy_from_slice(&height.to_be_bytes());
        let sum = crc32fast::hash(&png[12..29]);
        png[29..33].copy_from_slice(&sum.to_be_bytes());
        png
    }

    #[test]
    fn pictures_of_every_kind_get_atomjumps_sizes_and_small_ones_stay_as_they_are() {
        for format in [ImageFormat::Jpeg, ImageFormat::Png, ImageFormat::Gif, ImageFormat::WebP] {
            assert_eq!(sizes(&file(&flag(160, 80), format)), [(80, 40), (128, 64)], "{format:?}");
        }
        assert_eq!(sizes(&file(&flag(90, 180), ImageFormat::Jpeg)), [(45, 90), (72, 144)]);
        assert_eq!(sizes(&file(&flag(1200, 60), ImageFormat::Png)), [(80, 3), (128, 6)]);
        assert_eq!(sizes(&file(&flag(60, 40), ImageFormat::Png)), [(60, 40), (60, 40)]);
        let atomjumps = |size| [SIZES.small, SIZES.large].map(|widths| fitting(size, widths));
        assert_eq!(atomjumps((1600, 800)), [(800, 400), (1280, 640)]);
        assert_eq!(atomjumps((900, 1800)), [(450, 900), (720, 1440)]);
        assert_eq!(atomjumps((60, 40)), [(60, 40), (60, 40)]);
    }

    #[test]
    fn a_large_jpeg_has_the_same_size_and_colours_at_each_reduction() {
        for (width, height) in [(257, 129), (343, 171), (515, 257), (1031, 515), (301, 603)] {
            let picture = flag(width, height);
            let [reduced, whole] = [ImageFormat::Jpeg, ImageFormat::Png]
                .map(|format| decode(&file(&picture, format), TENTH.large).unwrap());
            assert!(reduction(width, reduced.width()).is_some());
            assert_eq!(reduced.dimensions(), whole.dimensions());
            let difference: usize =
                reduced.iter().zip(&*whole).map(|(one, other)| usize::from(one.abs_diff(*other))).sum();
            assert!(difference < 4 * whole.len(), "{width} by {height}");
        }
        let grey = DynamicImage::from(flag(600, 300).to_luma8());
        assert_eq!(sizes(&file(&grey, ImageFormat::Jpeg)), [(80, 40), (128, 64)]);
    }

    #[test]
    fn a_photo_taken_sideways_stands_upright_and_tells_nothing_but_what_is_seen() {
        let mut photo = Vec::new();
        let mut encoder = JpegEncoder::new_with_quality(&mut photo, 95);
        // A list of one entry: orientation (0x0112), a short, one of them, 6: to be turned clockwise.
        let exif = b"MM\0*\0\0\0\x08\0\x01\x01\x12\0\x03\0\0\0\x01\0\x06\0\0\0\0\0\0 taken at home";
        encoder.set_exif_metadata(exif.to_vec()).unwrap();
        encoder.encode_image(&flag(200, 100).to_rgb8()).unwrap();
        let made = prepare(&photo).unwrap();
        let upright = image::load_from_memory(&made.large).unwrap().to_rgb8();
        assert_eq!(upright.dimensions(), (100, 200));
        assert!(upright.get_pixel(50, 10)[0] > 200 && upright.get_pixel(50, 190)[2] > 200, "red is above");
        let tells = |jpeg: &[u8]| jpeg.windows(4).any(|part| part == b"Exif" || part == b"home");
        assert!(tells(&photo) && !tells(&made.small) && !tells(&made.large));
    }

    #[test]
    fn what_is_transparent_is_white() {
        let glass = RgbaImage::from_fn(40, 40, |x, _| Rgba([0, 0, 0, if x < 20 { 0 } else { 255 }]));
        let made = prepare(&file(&glass.into(), ImageFormat::Png)).unwrap();
        let seen = image::load_from_memory(&made.large).unwrap().to_rgb8();
        assert!(seen.get_pixel(5, 20)[0] > 250 && seen.get_pixel(35, 20)[0] < 5);
    }

    #[test]
    fn whoever_says_it_is_too_large_is_believed_before_any_pixel_is_read() {
        assert_eq!(refused(&claiming(60_000, 60_000)), Unusable::TooLarge);
        assert_eq!(refused(&claiming(12_001, 1)), Unusable::TooLarge);
        assert_eq!(refused(&claiming(8_000, 8_000)), Unusable::TooLarge);
        assert_eq!(refused(&claiming(800, 800)), Unusable::Damaged, "one that could be is looked at");
    }

    #[test]
    fn pages_and_scripts_are_no_pictures_whatever_they_begin_with() {
        let svg = b"<svg xmlns='http://www.w3.org/2000/svg'><script>alert(1)</script></svg>";
        for page in [&svg[..], b"<!doctype html><img>", b"", b"BM", b"%PDF-1.7"] {
            assert_eq!(refused(page), Unusable::NoPicture);
        }
        assert!(prepare(b"GIF89a=1;alert(1)//").is_err());
        let script = b"*/=1;alert(document.cookie)//";
        let both = [&file(&flag(60, 40), ImageFormat::Gif)[..], script].concat();
        let made = prepare(&both).unwrap();
        for jpeg in [made.small, made.large] {
            assert!(!jpeg.windows(5).any(|part| part == b"alert"));
        }
    }

    #[test]
    fn a_file_that_ends_early_is_damaged_or_shown_as_far_as_it_goes() {
        for format in [ImageFormat::Jpeg, ImageFormat::Png, ImageFormat::Gif, ImageFormat::WebP] {
            let whole = file(&flag(24, 24), format);
            for end in 0..whole.len() {
                // Never a panic, and never anything else than a picture.
                if let Ok(made) = prepare(&whole[..end]) {
                    assert!(image::load_from_memory(&made.small).is_ok(), "{format:?} of {end} bytes");
                }
            }
        }
        let png = file(&flag(24, 24), ImageFormat::Png);
        assert_eq!(refused(&png[..png.len() / 2]), Unusable::Damaged);
    }

    #[test]
    fn a_picture_of_nothing_but_noise_is_refused_with_the_reason() {
        let mut seed = 1_u32;
        let noise = RgbImage::from_fn(128, 128, |_, _| {
            Rgb([0; 3].map(|_: u8| {
                seed = seed.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
                (seed >> 24) as u8
            }))
        });
        let noise = file(&noise.into(), ImageFormat::Png);
        assert_eq!(prepare_in(&TENTH, &noise).err(), Some(Unusable::TooDetailed));
    }
}
