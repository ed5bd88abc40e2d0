//! The values that devices and directories exchange. Pure: no clock, randomness or I/O.

mod model;
mod view;

pub use model::{Card, DeviceId, Line, Paper, PaperHash, fold, from_hex, to_hex};
pub use view::{Change, Device, View};
