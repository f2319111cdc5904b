//! The engine: runs plays in batches of hosts, and their tasks on each host.
//!
//! Imports go one way: `play`, `load`, `task`, `services`, `resume`, then the other files.

mod catalogue;
mod interrupt;
mod load;
mod play;
mod result;
mod resume;
mod services;
mod settings;
mod supervisor;
mod task;

pub use interrupt::{begin_loading, end_loading, hangups, share_signals};
pub use load::play::{check_hosts, play_hosts, play_title, required_hosts, run_variable};
pub use load::survey::{Survey, SurveyOptions, SurveyedFile};
pub use load::tags::Selection;
pub use load::{LoadError, Prepared};
pub use play::run::run;
pub use settings::{Gathering, Settings, UsedSettings};
pub use supervisor::{Call, Omission, Supervisor};
