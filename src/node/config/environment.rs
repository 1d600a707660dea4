//! Settings that come from the environment.

/// The log filter in the environment.
#[must_use]
pub fn log_filter() -> Option<String> {
    std::env::var("STOCKRAFT_LOG").ok()
}

/// How the environment wants lines of the log to be written.
#[must_use]
pub fn log_format() -> Option<String> {
    std::env::var("STOCKRAFT_LOG_FORMAT").ok()
}

/// A variable of the environment that Amazon's tools read too, such as `AWS_REGION`; `None` if it is empty.
#[must_use]
pub fn aws_variable(name: &str) -> Option<String> {
    std::env::var(format!("AWS_{name}")).ok().filter(|value| !value.is_empty())
}

/// The directory in which tests collect the API's answers. A release does not ask.
#[must_use]
pub fn responses_dir() -> Option<String> {
    if cfg!(debug_assertions) { std::env::var("STOCKRAFT_ANSWERS_DIR").ok() } else { None }
}

/// The bug that a test plants. A build without debug assertions, such as a release, never reads this variable.
#[must_use]
pub fn planted_bug() -> Option<String> {
    if cfg!(debug_assertions) { std::env::var("STOCKRAFT_PLANTED_BUG").ok() } else { None }
}
