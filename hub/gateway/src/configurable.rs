//! What the operators' wing asks about the cluster's configuration, whose options only the hub's assembly understands.

use loop_proto::v1;

/// The hub's assembly implements this.
pub trait Configurable: Send + Sync {
    /// Puts the stored configuration into force on this hub, and describes it without its secrets.
    fn refresh(&self) -> Vec<v1::OptionInForce>;

    /// Returns the next version of the stored configuration, with an operator's changes. An error is a sentence for the operator.
    fn with_changes(&self, changes: &[v1::OptionChange]) -> Result<v1::Configuration, String>;
}
