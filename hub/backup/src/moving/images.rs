//! *Adopts* the images of an AtomJump server: they become uploads of the imported messages that show them, under their old names.
//!
//! From then on they are like any upload. Those of private messages stay on trusted peers, and each goes with its last message.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs, io,
    path::Path,
};

use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use loop_admin::{Admin, AdminError};
use loop_net::paths;
use loop_proto::{
    content::{ContentHash, FILE_BYTES_MAX, FILES_PER_COMMAND_MAX},
    extension::ADOPTED_MAX,
    uploads::{FOLDER, UNNAMED_PATH, UPLOAD_BYTES_MAX, UploadName, Variant, public_path_in, without_mount},
    v1,
};
use serde::Serialize;
use sha2::{Digest, Sha256};

use crate::{
    folder::unreadable, import::patiently, make::files::list_images, progress::Progress,
    restore::files::piece,
};

/// So many forums are read at once, and so many images uploaded. A hub takes four uploads.
const AT_ONCE: usize = 3;

/// Where the files of the images are.
#[derive(Clone, Copy)]
pub enum ImageFiles<'a> {
    /// They are in this folder, which was the old server's `images/im`.
    Folder(&'a Path),
    /// They were published with `hubctl static publish`.
    Published,
}

/// What has become of the images that imported messages show. Lists have paths, such as `/images/im/upl7-123.jpg`.
#[derive(Debug, Default, Serialize)]
pub struct AdoptionReport {
    /// So many images were adopted by this run.
    pub adopted: u64,
    /// Of these, so many are shown only by private messages or in closed forums.
    pub private: u64,
    /// The hubs had so many imported images before this run.
    pub adopted_earlier: u64,
    /// These have only their small size, because both together exceed the limit of an image.
    pub without_large_size: Vec<String>,
    /// These are left out, because even their small size exceeds it.
    pub too_large: Vec<String>,
    /// These are not read, because they are no regular files, but named pipes, devices or folders.
    pub not_regular: Vec<String>,
    /// There is no file for these.
    pub missing: Vec<String>,
    /// These are in the folder, but were uploaded to a hub. Their names would make them the images of another user here.
    pub from_a_hub: Vec<String>,
    /// So many are left out, because they have been erased here.
    pub erased: u64,
    /// So many published files were removed, because they are uploads now.
    pub unpublished: u64,
    /// These files have the name of an upload and stay published, although no message shows them.
    pub published_unshown: Vec<String>,
}

impl AdoptionReport {
    /// Returns why the result needs the operator's attention.
    pub fn problem(&self) -> Option<String> {
        if self.adopted + self.adopted_earlier == 0 && !self.missing.is_empty() {
            return Some("no image was adopted, because none of their files was found".to_owned());
        }
        if self.too_large.is_empty() && !self.not_regular.is_empty() {
            return Some(
                "some images are no regular files: replace them, and run `hubctl adopt-images DIR`"
                    .to_owned(),
            );
        }
        (!self.too_large.is_empty()).then(|| {
            "some images are too large: scale their files to less than 1 MiB, and run `hubctl adopt-images DIR`".to_owned()
        })
    }
}

/// The messages that show one image.
#[derive(Default)]
struct Showing {
    messages: Vec<v1::NamingMessage>,
    /// A public message of this forum is among them.
    public_in: Option<u32>,
}

/// An image whose files have been read. They are the small size and the large one.
struct Loaded {
    image: v1::AdoptedImage,
    files: [Bytes; 2],
}

/// What is found in the place of one size of an image.
#[derive(Clone, Debug, PartialEq, Eq)]
enum ImageFile {
    Read(Bytes),
    /// There is no file, or an empty one.
    Missing,
    TooLarge,
    /// Reading a named pipe or a device might never end.
    NotRegular,
}

impl ImageFile {
    /// Reads a file only if it is a regular one of at most `bytes_max` bytes.
    fn read(file: &Path, bytes_max: u64) -> Result<Self, AdminError> {
        let found = match fs::metadata(file) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Self::Missing),
            found => found.map_err(|error| unreadable(file, &error))?,
        };
        if !found.is_file() {
            return Ok(Self::NotRegular);
        }
        if found.len() > bytes_max {
            return Ok(Self::TooLarge);
        }
        let bytes = paths::read(file, bytes_max)
            .map_err(|error| AdminError::Usage(format!("cannot read {}: {error}", file.display())))?;
        Ok(Self::of(bytes.into()))
    }

    fn of(bytes: Bytes) -> Self {
        if bytes.is_empty() { Self::Missing } else { Self::Read(bytes) }
    }
}

/// Adopts each image that a message shows and the hubs do not have. It can be repeated, and then goes on where it stopped.
pub async fn adopt_images(
    admin: &Admin,
    files: ImageFiles<'_>,
    progress: Progress,
) -> Result<AdoptionReport, AdminError> {
    let wanted = Vec::from_iter(find(admin, progress).await?);
    let published = published_images(admin).await?;
    let adopted_earlier = image_names(admin).await?.len() as u64;
    let from_a_hub = match files {
        ImageFiles::Folder(dir) => uploaded_to_a_hub(dir).map_err(|error| unreadable(dir, &error))?,
        ImageFiles::Published => Vec::new(),
    };
    let report = AdoptionReport { adopted_earlier, from_a_hub, ..Default::default() };
    let mut adoption = Adoption { admin, files, published, report };

    let done = progress("adopting images", wanted.len() as u64);
    for some in wanted.chunks(ADOPTED_MAX) {
        adoption.adopt(some).await?;
        done.add(some.len() as u64);
    }
    adoption.unpublish().await?;
    Ok(adoption.report)
}

/// Returns the paths of the images in a folder that a hub has named. `hubctl move-out` writes such files.
fn uploaded_to_a_hub(dir: &Path) -> io::Result<Vec<String>> {
    let mut paths = BTreeSet::new();
    for entry in fs::read_dir(dir)? {
        let path = format!("{FOLDER}{}", entry?.file_name().display());
        let name = UploadName::of_path(&path).map(|(name, _)| name);
        paths.extend(name.filter(|name| !name.is_imported()).map(|name| name.path(Variant::Small)));
    }
    Ok(Vec::from_iter(paths))
}

/// Returns whether these files are those of an imported server: messages show such images, or one of the files has been erased here.
pub async fn belong_to_an_import(
    admin: &Admin,
    files: &[&Path],
    progress: Progress,
) -> Result<bool, AdminError> {
    if !image_names(admin).await?.is_empty() || !find(admin, progress).await?.is_empty() {
        return Ok(true);
    }
    let entries = admin.site_entries().await?.into_iter().flat_map(|page| page.entries);
    let erased: BTreeSet<_> = entries
        .filter_map(|entry| match entry.value {
            Some(v1::site_entry::Value::DeletedFile(file)) => ContentHash::from_bytes(&file.sha256),
            _ => None,
        })
        .collect();
    for file in files {
        if let ImageFile::Read(bytes) = ImageFile::read(file, FILE_BYTES_MAX)?
            && erased.contains(&hash_of(&bytes))
        {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Returns the names of the imported images that the hubs have.
async fn image_names(admin: &Admin) -> Result<BTreeSet<UploadName>, AdminError> {
    let name = |image: v1::Upload| Some(UploadName::of_wire(&image.name?)).filter(|name| name.is_imported());
    Ok(BTreeSet::from_iter(list_images(admin, name).await?))
}

/// Reads all forums. An image must know all its messages, so a forum that cannot be read is an error.
async fn find(admin: &Admin, progress: Progress) -> Result<BTreeMap<UploadName, Showing>, AdminError> {
    let (forums, _) = admin.forums(None, u32::MAX).await?;
    let done = progress("looking for images in forums", forums.len() as u64);
    let mut searches = stream::iter(&forums).map(|forum| find_in(admin, forum.forum_id)).buffered(AT_ONCE);
    let mut all = BTreeMap::<_, Showing>::new();
    while let Some((forum_id, found)) = searches.try_next().await? {
        for v1::ShownImage { name, message_id, is_public } in found {
            let showing = all.entry(UploadName::of_wire(&name.unwrap_or_default())).or_default();
            showing.messages.push(v1::NamingMessage { message_id, forum_id });
            showing.public_in = showing.public_in.or(is_public.then_some(forum_id));
        }
        done.add(1);
    }
    Ok(all)
}

async fn find_in(admin: &Admin, forum: u32) -> Result<(u32, Vec<v1::ShownImage>), AdminError> {
    let mut found = Vec::new();
    let mut after = 0;
    loop {
        let page = patiently(true, || admin.find_images(forum, after)).await?;
        if page.is_unreachable {
            return Err(AdminError::Unfinished(format!(
                "no image was adopted, because no connected peer has an intact copy of f{forum}: see `hubctl check`, and run this again"
            )));
        }
        found.extend(page.images);
        after = page.next;
        if after == 0 {
            return Ok((forum, found));
        }
    }
}

/// Returns the paths of the published files that have the name of an upload, by that upload's own path.
async fn published_images(admin: &Admin) -> Result<BTreeMap<String, Vec<String>>, AdminError> {
    let mut images = BTreeMap::<_, Vec<_>>::new();
    for path in admin.content("").await?.into_iter().filter_map(|info| Some(info.entry?.path)) {
        if let Some(own) = without_mount(&path) {
            images.entry(own.to_owned()).or_default().push(path);
        }
    }
    Ok(images)
}

struct Adoption<'a> {
    admin: &'a Admin,
    files: ImageFiles<'a>,
    /// This is what [`published_images`] has returned.
    published: BTreeMap<String, Vec<String>>,
    report: AdoptionReport,
}

impl Adoption<'_> {
    async fn adopt(&mut self, wanted: &[(UploadName, Showing)]) -> Result<(), AdminError> {
        let mut loaded = Vec::new();
        for (name, showing) in wanted {
            loaded.extend(self.load(*name, showing).await?);
        }
        let count = loaded.len();
        self.drop_blocked(&mut loaded).await?;

        let uploads = stream::iter(loaded).map(|one| upload(self.admin, one)).buffered(AT_ONCE);
        let mut images: Vec<_> = uploads.try_collect().await?;
        let skipped = patiently(true, || self.admin.adopt_images(images.clone())).await?;
        images.retain(|image| name_of(image).is_some_and(|name| !skipped.contains(&name)));

        self.report.erased += (count - images.len()) as u64;
        self.report.adopted += images.len() as u64;
        self.report.private += images.iter().filter(|image| image.public_in == 0).count() as u64;
        Ok(())
    }

    /// Reads both sizes of an image, unless it is left out.
    async fn load(&mut self, name: UploadName, showing: &Showing) -> Result<Option<Loaded>, AdminError> {
        let small = self.read(&name.path(Variant::Small)).await?;
        let large = self.read(&name.path(Variant::Large)).await?;
        let Some([small, large]) = choose_sizes(name, small, large, &mut self.report) else {
            return Ok(None);
        };

        let file = |bytes: &Bytes| {
            Some(v1::UploadFile {
                sha256: hash_of(bytes).to_bytes(),
                size: bytes.len() as u64,
                ..Default::default()
            })
        };
        let upload = v1::Upload {
            name: Some(name.to_wire()),
            small: file(&small),
            large: file(&large),
            messages: showing.messages.iter().take(ADOPTED_MAX).copied().collect(),
            pinned: showing.messages.len() > ADOPTED_MAX,
            ..Default::default()
        };
        let image = v1::AdoptedImage { upload: Some(upload), public_in: showing.public_in.unwrap_or(0) };
        Ok(Some(Loaded { image, files: [small, large] }))
    }

    /// Returns what there is of the file with this path.
    async fn read(&self, path: &str) -> Result<ImageFile, AdminError> {
        match (self.files, self.published.get(path)) {
            (ImageFiles::Published, Some(paths)) => {
                Ok(ImageFile::of(self.admin.read_content(&paths[0]).await?))
            }
            (ImageFiles::Published, None) => Ok(ImageFile::Missing),
            (ImageFiles::Folder(dir), _) => {
                ImageFile::read(&dir.join(Path::new(path).file_name().unwrap_or_default()), UPLOAD_BYTES_MAX)
            }
        }
    }

    /// No peer may get the bytes of an image that an operator has blocked.
    async fn drop_blocked(&self, loaded: &mut Vec<Loaded>) -> Result<(), AdminError> {
        let unnamed = |one: &Loaded| Some(v1::Upload { messages: Vec::new(), ..one.image.upload.clone()? });
        let request = v1::ImportRequest {
            part: piece(loaded.iter().filter_map(unnamed).collect()),
            state: Bytes::new(),
        };
        let taken = patiently(true, || self.admin.select_images(request.clone())).await?;
        loaded.retain(|one| taken.uploads.iter().any(|upload| upload.name == name_of(&one.image)));
        Ok(())
    }

    /// Removes the published files that are uploads now. Volunteers may have those, and no erasure would reach them.
    async fn unpublish(&mut self) -> Result<(), AdminError> {
        if self.published.is_empty() {
            return Ok(());
        }
        let uploads = image_names(self.admin).await?;
        let mut paths = Vec::new();
        for (own, published) in &self.published {
            let Some((name, _)) = UploadName::of_path(own) else { continue };
            if uploads.contains(&name) {
                paths.extend_from_slice(published);
            } else if !self.report.too_large.contains(&name.path(Variant::Small)) {
                self.report.published_unshown.extend_from_slice(published);
            }
        }
        for some in paths.chunks(FILES_PER_COMMAND_MAX) {
            self.admin.remove_content(some.to_vec()).await?;
        }
        self.report.unpublished = paths.len() as u64;
        Ok(())
    }
}

/// Returns the bytes of an image's small and large size, and reports what is left out. A size without a file is replaced by the other.
fn choose_sizes(
    name: UploadName,
    small: ImageFile,
    large: ImageFile,
    report: &mut AdoptionReport,
) -> Option<[Bytes; 2]> {
    for (file, variant) in [(&small, Variant::Small), (&large, Variant::Large)] {
        if *file == ImageFile::NotRegular {
            report.not_regular.push(name.path(variant));
        }
    }
    let path = name.path(Variant::Small);
    let fit = |small: &Bytes, large: &Bytes| (small.len() + large.len()) as u64 <= UPLOAD_BYTES_MAX;
    let small = match (small, &large) {
        (ImageFile::Read(small), _) => small,
        (ImageFile::Missing | ImageFile::NotRegular, ImageFile::Read(large)) => large.clone(),
        (ImageFile::TooLarge, _) | (_, ImageFile::TooLarge) => {
            report.too_large.push(path);
            return None;
        }
        (ImageFile::Missing, ImageFile::Missing) => {
            report.missing.push(path);
            return None;
        }
        (ImageFile::NotRegular, _) | (_, ImageFile::NotRegular) => return None,
    };
    match large {
        ImageFile::Read(large) if fit(&small, &large) => return Some([small, large]),
        _ if !fit(&small, &small) => {
            report.too_large.push(path);
            return None;
        }
        ImageFile::Read(_) | ImageFile::TooLarge => report.without_large_size.push(path),
        ImageFile::Missing | ImageFile::NotRegular => {}
    }
    Some([small.clone(), small])
}

/// Gives both files to peers. The path tells the hub whether volunteers may have them.
async fn upload(admin: &Admin, Loaded { mut image, files }: Loaded) -> Result<v1::AdoptedImage, AdminError> {
    let path = if image.public_in == 0 { UNNAMED_PATH.to_owned() } else { public_path_in(image.public_in) };
    let upload = image.upload.get_or_insert_default();
    for (file, bytes) in [&mut upload.small, &mut upload.large].into_iter().flatten().zip(files) {
        *file = patiently(true, || admin.upload_content(&path, hash_of(&bytes), bytes.clone())).await?;
    }
    Ok(image)
}

fn name_of(image: &v1::AdoptedImage) -> Option<v1::UploadName> {
    image.upload.as_ref()?.name
}

fn hash_of(bytes: &[u8]) -> ContentHash {
    ContentHash(Sha256::digest(bytes).into())
}

#[cfg(test)]
mod tests {
    use std::{fs::File, process::Command};

    use super::*;

    #[test]
    fn a_huge_file_and_a_named_pipe_are_not_read() {
        let dir = tempfile::tempdir().unwrap();
        let [huge, pipe, fine, absent] = ["huge", "pipe", "fine", "absent"].map(|name| dir.path().join(name));
        File::create(&huge).unwrap().set_len(2 << 30).unwrap();
        assert!(Command::new("mkfifo").arg(&pipe).status().unwrap().success());
        fs::write(&fine, "picture").unwrap();

        let found = [huge, pipe, fine, absent].map(|file| ImageFile::read(&file, UPLOAD_BYTES_MAX).unwrap());
        let picture = ImageFile::Read(Bytes::from_static(b"picture"));
        assert_eq!(found, [ImageFile::TooLarge, ImageFile::NotRegular, picture, ImageFile::Missing]);
    }

    #[test]
    fn images_that_a_hub_has_named_are_found_once() {
        let dir = tempfile::tempdir().unwrap();
        for name in ["upl7-11.jpg", "upl7-100000001.jpg", "upl7-100000001_HI.jpg", "index.html"] {
            fs::write(dir.path().join(name), "picture").unwrap();
        }
        assert_eq!(uploaded_to_a_hub(dir.path()).unwrap(), ["/images/im/upl7-100000001.jpg"]);
    }

    #[test]
    fn a_file_that_is_not_read_is_reported_with_the_cause() {
        use ImageFile::{Missing, NotRegular, TooLarge};
        let (name, _) = UploadName::of_path("/images/im/upl7-11.jpg").unwrap();
        let picture = || ImageFile::Read(Bytes::from_static(b"picture"));
        // The numbers count the paths that are too large, without their large size, not regular, and missing.
        let cases = [
            (TooLarge, Missing, false, [1, 0, 0, 0]),
            (Missing, TooLarge, false, [1, 0, 0, 0]),
            (picture(), TooLarge, true, [0, 1, 0, 0]),
            (NotRegular, Missing, false, [0, 0, 1, 0]),
            (NotRegular, picture(), true, [0, 0, 1, 0]),
            (Missing, Missing, false, [0, 0, 0, 1]),
        ];
        for (small, large, is_adopted, counts) in cases {
            let mut report = AdoptionReport::default();
            assert_eq!(choose_sizes(name, small, large, &mut report).is_some(), is_adopted, "{report:?}");
            let lists = [&report.too_large, &report.without_large_size, &report.not_regular, &report.missing];
            assert_eq!(lists.map(Vec::len), counts, "{report:?}");
        }
    }
}
