//! The messages and methods of the services, with their comments, as the build has read them from the `.proto` files.

use std::{collections::BTreeMap, sync::LazyLock};

use loop_proto::v1;
use prost::Message as _;
use prost_types::{
    FileDescriptorProto, FileDescriptorSet,
    field_descriptor_proto::{Label, Type},
};

/// The numbers of these fields in `descriptor.proto`, by which comments name what they belong to.
const MESSAGES: i32 = 4;
const SERVICES: i32 = 6;
const MEMBERS: i32 = 2;

/// What a field holds.
pub enum Kind {
    Text,
    Flag,
    /// A whole number from 0 to this.
    Number(u64),
    /// A message of this name.
    Message(String),
}

pub struct Field {
    pub name: String,
    pub kind: Kind,
    pub is_list: bool,
    /// A reply may lack it.
    pub is_optional: bool,
    /// The name of the oneof that it belongs to.
    pub oneof: Option<String>,
    pub comment: String,
}

pub struct Message {
    pub fields: Vec<Field>,
    /// Its JSON has `null` for a message that is absent. Otherwise the field is left out.
    pub has_nulls: bool,
    pub comment: String,
}

pub struct Rpc {
    pub request: String,
    pub reply: String,
    pub comment: String,
}

/// Both by their names.
#[derive(Default)]
pub struct Schema {
    pub messages: BTreeMap<String, Message>,
    pub rpcs: BTreeMap<String, Rpc>,
}

pub static SCHEMA: LazyLock<Schema> = LazyLock::new(|| {
    let files = FileDescriptorSet::decode(v1::DESCRIPTORS).expect("the build generates valid descriptors");
    let mut schema = Schema::default();
    for file in files
        .file
        .iter()
        .filter(|file| file.name().ends_with("/forum.proto") || file.name().ends_with("/sites.proto"))
    {
        schema.read(file);
    }
    schema
});

impl Schema {
    fn read(&mut self, file: &FileDescriptorProto) {
        for (at, message) in (0..).zip(&file.message_type) {
            let fields = (0..).zip(&message.field).map(|(member, field)| {
                let kind = match field.r#type() {
                    Type::String => Kind::Text,
                    Type::Bool => Kind::Flag,
                    Type::Uint32 => Kind::Number(u32::MAX.into()),
                    Type::Uint64 => Kind::Number(u64::MAX),
                    Type::Message => Kind::Message(short(field.type_name())),
                    other => unreachable!(
                        "no field of these services is {other:?}, as the test of the description shows"
                    ),
                };
                let oneof = field
                    .oneof_index
                    .filter(|_| !field.proto3_optional())
                    .and_then(|at| message.oneof_decl.get(usize::try_from(at).ok()?));
                Field {
                    name: field.name().to_owned(),
                    is_optional: field.proto3_optional()
                        || matches!(kind, Kind::Message(_)) && field.label() != Label::Repeated,
                    kind,
                    is_list: field.label() == Label::Repeated,
                    oneof: oneof.map(|oneof| oneof.name().to_owned()),
                    comment: comment(file, &[MESSAGES, at, MEMBERS, member]),
                }
            });
            let (has_nulls, comment) =
                (file.name().ends_with("/sites.proto"), comment(file, &[MESSAGES, at]));
            self.messages
                .insert(message.name().to_owned(), Message { fields: fields.collect(), has_nulls, comment });
        }
        for (at, service) in (0..).zip(&file.service) {
            for (member, method) in (0..).zip(&service.method) {
                let comment = comment(file, &[SERVICES, at, MEMBERS, member]);
                self.rpcs.insert(
                    method.name().to_owned(),
                    Rpc { request: short(method.input_type()), reply: short(method.output_type()), comment },
                );
            }
        }
    }
}

fn short(name: &str) -> String {
    name.rsplit('.').next().unwrap_or(name).to_owned()
}

fn comment(file: &FileDescriptorProto, path: &[i32]) -> String {
    let found =
        file.source_code_info.iter().flat_map(|info| &info.location).filter(|location| location.path == path);
    let words = found
        .flat_map(|location| [location.leading_comments(), location.trailing_comments()])
        .flat_map(str::split_whitespace);
    words.collect::<Vec<_>>().join(" ")
}
