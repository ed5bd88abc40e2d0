//! Compiles the `.proto` files with protox: pure Rust, so a fresh machine needs no protoc.

use std::{
    env,
    error::Error,
    fs,
    path::{Path, PathBuf},
};

use prost::Message;
use tonic_prost_build::{Builder, FileDescriptorSet};

/// Messages with sessions, passwords, join codes or names of forums in them: they cannot be printed.
const SECRET: &[&str] = &[
    ".loop.p2p.v1.Extension",
    "SendMessageRequest",
    "SendMessageReply",
    "ListMessagesRequest",
    "MessageLocator",
    "SearchMessagesRequest",
    "CountMessagesRequest",
    "CountMessagesReply",
    "ForumCount",
    "SetTypingRequest",
    "EventsRequest",
    "EnrolReply",
    "OpenSessionReply",
    "LogInRequest",
    "LogInReply",
    "WhoAmIReply",
    "PasswordResetRequest",
    "PostRequest",
    "ReplyRequest",
    "HideRequest",
    "EditRequest",
    "ReactRequest",
    "ReadRequest",
    "WatchRequest",
    "PassPollRequest",
    "PassPollReply",
    "MakeJoinCodeReply",
    "NewAddress",
    "ForumPassword",
    "ArchiveReply",
    "ArchiveSettings",
    "MessageKeyRequest",
    "MessageKeyReply",
    "DecryptRequest",
    "DevicesReply",
    "LoginLinkReply",
    "Details",
    "RestoreDetailsRequest",
    "ListDetailsReply",
    ".loop.p2p.v1.Secrets",
    "RotateSecrets",
    "AddFormerKeys",
    "ReplaceHubSecretsRequest",
    "SecretsOffer",
    ".loop.p2p.v1.Configuration",
    "ClusterOption",
    "StartOptions",
    "ConfigureRequest",
    "OptionChange",
];

/// Methods that a released service has gained. They get a default body, so that its implementations still compile.
const ADDED_METHODS: &[&str] = &[
    "reply",
    "clock",
    "edit",
    "send_message",
    "list_messages",
    "get_message",
    "delete_message",
    "search_messages",
    "count_messages",
    "set_typing",
    "react",
    "manage_site",
    "list_site_entries",
    "list_titles",
    "make_hub_code",
    "list_images",
    "read_content",
    "check_forum",
    "check_files",
    "check_peers",
    "list_sessions",
    "list_tombstones",
    "note_backup",
    "manage_archive",
    "manage_devices",
    "log_out",
    "who_am_i",
    "request_password_reset",
];

/// Added methods that only our own crates call. They get a default body too, and are not offered to other programs.
const INTERNAL_METHODS: &[&str] = &[
    "overview",
    "make_login_link",
    "reclaim",
    "share_problems",
    "select_images",
    "exchange_message_key",
    "decrypt_messages",
    "diagnose",
    "accept_problem",
    "check_hubs",
    "run_duty",
    "list_details",
    "restore_details",
    "find_images",
    "adopt_found_images",
    "switch_plugin_texts",
    "configure",
    "send_test_mail",
    "rotate",
    "replace_hub_secrets",
    "offer_secrets",
    "get_settings",
    "update_settings",
    "get_appearance",
    "manage_settings",
];

/// Messages whose Rust types only our own crates use. They are not offered to other programs, so they can gain fields.
const INTERNAL: &[&str] = &[
    "OverviewRequest",
    "OverviewReply",
    "LoginLinkRequest",
    "LoginLinkReply",
    "ReclaimRequest",
    "MessageKeyRequest",
    "MessageKeyReply",
    "DecryptRequest",
    "DecryptReply",
    "ShareProblemsRequest",
    "ShareProblemsReply",
    "Extension",
    "RewriteMessages",
    "MessageRewrite",
    "RewriteUsers",
    "ForumEncrypted",
    "PeersScrubbed",
    "AdoptSubscribers",
    "ForumSubscribers",
    "Remind",
    "NotePeers",
    "PeerNote",
    "PeerFacts",
    "Diagnosis",
    "Problem",
    "Remedy",
    "RefusedRequest",
    "DutyStatus",
    "RunDutyRequest",
    "RunDutyReply",
    "DiagnoseRequest",
    "DiagnoseReply",
    "AcceptProblemRequest",
    "AcceptProblemReply",
    "CheckHubsRequest",
    "CheckHubsReply",
    "Details",
    "ForumDetails",
    "AccountDetails",
    "ListDetailsRequest",
    "ListDetailsReply",
    "RestoreDetailsRequest",
    "RestoreDetailsReply",
    "FindImagesRequest",
    "FindImagesReply",
    "ShownImage",
    "AdoptImages",
    "AdoptedImage",
    "AdoptImagesReply",
    "PluginTextsRequest",
    "PluginTextsReply",
    "PluginText",
    "Secrets",
    "EndedLogin",
    "FormerArchive",
    "Disclosures",
    "RotateSecrets",
    "RotationScope",
    "AddFormerKeys",
    "RotateRequest",
    "RotateReply",
    "ReplaceHubSecretsRequest",
    "ReplaceHubSecretsReply",
    "HubSecrets",
    "SecretsOffer",
    "Settings",
    "SavedReply",
    "GetSettingsRequest",
    "UpdateSettingsRequest",
    "GetAppearanceRequest",
    "Appearance",
    "SiteExtras",
    "ExtrasOfSite",
    "ChangeSiteWithExtras",
];

fn patch_added_methods(generated: &Path) -> Result<(), Box<dyn Error>> {
    let mut code = fs::read_to_string(generated)?;
    for &method in ADDED_METHODS.iter().chain(INTERNAL_METHODS) {
        // The client's methods are `pub`, so only the trait's follow the indentation directly.
        let start = code.find(&format!("  async fn {method}(")).ok_or(method)?;
        let end = start + code[start..].find(';').ok_or(method)?;
        code.replace_range(end..=end, &format!(" {{ Err(tonic::Status::unimplemented({method:?})) }}"));
    }
    for method in INTERNAL_METHODS {
        for start in [format!("  async fn {method}("), format!("  pub async fn {method}(")] {
            code = code.replace(&start, &format!("  #[doc(hidden)]{start}"));
        }
    }
    Ok(fs::write(generated, code)?)
}

/// Pages, programs and hubctl use the messages of `sites.proto` and `forum.proto` as JSON. The latter leave out what is absent.
fn with_json(mut generator: Builder, descriptors: &FileDescriptorSet) -> Builder {
    let messages = |name: &'static str| {
        descriptors
            .file
            .iter()
            .filter(move |file| file.name().ends_with(name))
            .flat_map(|file| &file.message_type)
    };
    for message in messages("/forum.proto") {
        for field in &message.field {
            let is_list = field.label().as_str_name() == "LABEL_REPEATED";
            let absent = match message.name() {
                "ForumEvent" if is_list => "Vec::is_empty",
                _ if field.proto3_optional() || !is_list && !field.type_name().is_empty() => {
                    "Option::is_none"
                }
                _ => continue,
            };
            let path = format!(".loop.p2p.v1.{}.{}", message.name(), field.name());
            generator =
                generator.field_attribute(path, format!("#[serde(skip_serializing_if = {absent:?})]"));
        }
    }
    for message in messages("/sites.proto").chain(messages("/forum.proto")) {
        let path = format!(".loop.p2p.v1.{}", message.name());
        generator = generator
            .type_attribute(&path, "#[derive(serde::Serialize, serde::Deserialize)]")
            .message_attribute(&path, "#[serde(default, deny_unknown_fields)]")
            .enum_attribute(&path, r#"#[serde(rename_all = "snake_case")]"#);
    }
    // The dashboard, `/readyz` and hubctl all print these as they are.
    for message in messages("/problems.proto") {
        let path = format!(".loop.p2p.v1.{}", message.name());
        generator = generator.type_attribute(path, "#[derive(serde::Serialize)]");
    }
    generator.type_attribute(".loop.p2p.v1.OptionInForce", "#[derive(serde::Serialize)]")
}

fn hide_internal(generator: Builder) -> Builder {
    INTERNAL.iter().fold(generator, |generator, name| {
        generator.type_attribute(format!(".loop.p2p.v1.{name}"), "#[doc(hidden)]")
    })
}

#[expect(clippy::disallowed_methods, reason = "cargo speaks to build scripts through the environment")]
fn main() -> Result<(), Box<dyn Error>> {
    let files = [
        "model",
        "archive",
        "archive_format",
        "uploads",
        "content",
        "mail",
        "gaps",
        "erasure",
        "extension",
        "drafts",
        "devices",
        "sites",
        "site_state",
        "import",
        "backup",
        "moves",
        "secrets",
        "integrity",
        "clock",
        "configuration",
        "join",
        "logins",
        "log",
        "storage",
        "peer",
        "hub",
        "projection",
        "problems",
        "status",
        "overview",
        "accounts",
        "realtime",
        "admin",
        "forum",
    ]
    .map(|f| format!("loop/p2p/v1/{f}.proto"));
    let descriptors = protox::compile(&files, ["."])?;
    let out = PathBuf::from(env::var("OUT_DIR")?);
    fs::write(out.join("descriptors.bin"), descriptors.encode_to_vec())?;
    let grpc = env::var_os("CARGO_FEATURE_GRPC").is_some();
    let generator = tonic_prost_build::configure().build_client(grpc).build_server(grpc);
    // Every command would be as large as a draft.
    let generator = generator
        .boxed(".loop.p2p.v1.Command.body.draft_task")
        .boxed(".loop.p2p.v1.Command.body.revise_message");
    let generator =
        ["site", "forum", "held", "report", "private", "event", "scrub", "deleted_file", "restoration"]
            .iter()
            .fold(generator, |generator, kind| {
                generator.boxed(format!(".loop.p2p.v1.SiteEntry.value.{kind}"))
            })
            .boxed(".loop.p2p.v1.SiteEntry.value.archive")
            .boxed(".loop.p2p.v1.RowsReply.archive")
            .boxed(".loop.p2p.v1.RowsReply.folder")
            .boxed(".loop.p2p.v1.SiteEntry.value.conversation")
            .boxed(".loop.p2p.v1.SiteEntry.value.notification")
            .boxed(".loop.p2p.v1.SiteEntry.value.push")
            .boxed(".loop.p2p.v1.SiteEntry.value.device")
            .boxed(".loop.p2p.v1.Command.body.backup_step")
            .boxed(".loop.p2p.v1.Command.body.change_address")
            .boxed(".loop.p2p.v1.Command.body.screened_task")
            .boxed(".loop.p2p.v1.Command.body.hold_message");
    let generator = hide_internal(with_json(generator, &descriptors));
    generator.bytes(".").skip_debug(SECRET.iter().copied()).compile_fds(descriptors)?;
    if grpc {
        patch_added_methods(&out.join("r#loop.p2p.v1.rs"))?;
    }
    // Apart from ours, which hubs show to whoever asks what they speak.
    let collectors = protox::compile(["otlp/traces.proto"], ["."])?;
    tonic_prost_build::configure().build_client(grpc).build_server(grpc).compile_fds(collectors)?;
    println!("cargo:rerun-if-changed=loop");
    println!("cargo:rerun-if-changed=otlp");
    Ok(())
}
