//! What a hub offers over gRPC to operators and to other hubs, and to its HTTP server, behind which are browsers and programs.

mod assist_door;
mod bundled;
mod chat_admin;
mod doors;
mod forums;
mod gateway;
mod metrics;
mod reads;
mod site_origins;
mod sites;

pub use assist_door::{AssistDoor, AssistGate, FugitiveDoor};
pub use bundled::BundledPackage;
pub use chat_admin::HubChatAdmin;
pub use doors::{DevicesDoor, RealtimeAdmission, RealtimeDoor, RealtimeRule};
pub use gateway::HubGateway;
pub use metrics::MetricsEndpoint;
