//! Hashes of passwords by Argon2id, and the rules for new ones.

use std::collections::BTreeSet;
use std::sync::Arc;

use argon2::Argon2;
use argon2::password_hash::phc::PasswordHash;
use argon2::password_hash::{PasswordHasher as _, PasswordVerifier as _};
use passwords::analyzer::is_common_password;
use state::links::names::composed;
use state::people::login;

use context::Problem;
use schema::access::PASSWORD_LEN_MIN;

const PASSWORD_LEN_MAX: usize = 256;
const DISTINCT_CHARS_MIN: usize = 4;
/// Fewest characters of a password besides the names of the person and the product.
const UNRELATED_CHARS_MIN: usize = 8;
/// A shorter name occurs in passwords by chance.
const NAME_CHARS_MIN: usize = 3;

/// The password checks of a node.
#[derive(Default)]
pub(crate) struct Passwords {
    /// One hash at a time: each takes 19 MiB, and a processor that webhooks need.
    turn: Arc<tokio::sync::Mutex<()>>,
}

/// Returns true if a password would be among the first guesses for this person.
fn is_guessable(name: &str, password: &str) -> bool {
    let (name, lowercase) = (login(name), login(password));
    let mut unrelated = lowercase.replace("stockraft", "");
    for word in name.split(|letter: char| !letter.is_alphanumeric()) {
        if word.chars().count() >= NAME_CHARS_MIN {
            unrelated = unrelated.replace(word, "");
        }
    }
    let spellings = BTreeSet::from([password, lowercase.as_str(), unrelated.as_str()]);
    lowercase == name
        || lowercase.chars().collect::<BTreeSet<_>>().len() < DISTINCT_CHARS_MIN
        || unrelated.chars().count() < UNRELATED_CHARS_MIN
        || spellings.into_iter().any(is_common_password)
}

impl Passwords {
    /// Checks and hashes the new password of a person.
    pub(super) async fn hash(&self, name: &str, password: &str) -> Result<String, Problem> {
        if !(PASSWORD_LEN_MIN..=PASSWORD_LEN_MAX).contains(&password.chars().count()) {
            let reason =
                format!("a password has {PASSWORD_LEN_MIN} to {PASSWORD_LEN_MAX} characters");
            return Err(Problem::unprocessable("invalid", reason));
        } else if is_guessable(name, password) {
            let reason = "this password is too easy to guess: use several unrelated words";
            return Err(Problem::unprocessable("invalid", reason));
        }
        let hash = self.in_turn(password, |bytes| Argon2::default().hash_password(bytes)).await?;
        Ok(hash.map_err(|error| Problem::internal(error.to_string()))?.to_string())
    }

    /// Returns true if a password has this hash. It takes as long without a hash.
    pub(super) async fn matches(
        &self,
        password: &str,
        hash: Option<&str>,
    ) -> Result<bool, Problem> {
        let hash = hash.and_then(|hash| PasswordHash::new(hash).ok());
        let verify = move |bytes: &[u8]| {
            let Some(hash) = hash else {
                let _ = std::hint::black_box(Argon2::default().hash_password(bytes));
                return false;
            };
            Argon2::default().verify_password(bytes, &hash).is_ok()
        };
        self.in_turn(password, verify).await
    }

    async fn in_turn<T: Send + 'static>(
        &self,
        password: &str,
        work: impl FnOnce(&[u8]) -> T + Send + 'static,
    ) -> Result<T, Problem> {
        // Keyboards differ in how they encode accents.
        let password = composed(password).to_string();
        let turn = Arc::clone(&self.turn).lock_owned().await;
        let done = runtime::task::blocking(move || {
            let _turn = turn;
            work(password.as_bytes())
        });
        Ok(done.await?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // No limit on guesses protects these.
    #[test]
    fn common_and_personal_passwords_are_guessable() {
        for weak in [
            "1234567890",
            "PassWord123",
            "          ",
            "xyxyxyxyxy",
            "Ann Miller1",
            "Stockraft2027",
        ] {
            assert!(is_guessable("Ann Miller", weak), "{weak}");
        }
        assert!(!is_guessable("Ann", "canned planning"));
        assert!(!is_guessable("a", "a banana at a bar"));
    }
}
