//! Compiles the `.proto` files with protox: pure Rust, so a fresh machine needs no protoc.

use std::{env, error::Error, fs, path::PathBuf};

use prost::Message;
use tonic_prost_build::{Builder, FileDescriptorSet};

/// Messages with sessions, passwords, join codes or names of forums in them: they cannot be printed.
const SECRET: &[&str] = &[
    ".loop.p2p.v1.Extension",
    "SendMessageRequest",
    "SendMessageReply",
    "DocumentUpload",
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
    let generator = with_json(generator, &descriptors);
    generator.bytes(".").skip_debug(SECRET.iter().copied()).compile_fds(descriptors)?;
    // Apart from ours, which hubs show to whoever asks what they speak.
    let collectors = protox::compile(["otlp/traces.proto"], ["."])?;
    tonic_prost_build::configure().build_client(grpc).build_server(grpc).compile_fds(collectors)?;
    println!("cargo:rerun-if-changed=loop");
    println!("cargo:rerun-if-changed=otlp");
    Ok(())
}
