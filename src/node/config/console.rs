//! The settings of the console.

use serde::Deserialize;

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct ConsoleConfig {
    /// The sites from which browsers may load pictures of products, such as `https://cdn.shopify.com`.
    pub pictures: Vec<String>,
}

impl ConsoleConfig {
    /// Checks each site, and brings it into the form in which a browser names it.
    pub(crate) fn check(&mut self, error: &mut impl FnMut(&str, String)) {
        for site in &mut self.pictures {
            *site = site.trim().trim_end_matches('/').to_ascii_lowercase();
            let host = site.strip_prefix("https://").or_else(|| site.strip_prefix("http://"));
            // A site becomes part of a header, in which other characters would add rules.
            let is_plain = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | ':');
            if !host.is_some_and(|host| !host.is_empty() && host.chars().all(is_plain)) {
                let fix = "write it without a path, as in \"https://cdn.shopify.com\"";
                error("pictures", format!("console.pictures: {site:?} is no site; {fix}"));
            }
        }
    }

    /// Returns true if a picture may be loaded from this address.
    #[must_use]
    pub fn allows(&self, picture: &str) -> bool {
        self.pictures.iter().any(|site| {
            let parts = picture.split_at_checked(site.len());
            parts.is_some_and(|(own, path)| own.eq_ignore_ascii_case(site) && path.starts_with('/'))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // A shop could otherwise make every browser that opens the console call a host of its choice.
    #[test]
    fn pictures_come_only_from_the_named_sites() {
        let sites = ["https://CDN.example/", "https://a.example; script-src *", "cdn.example"];
        let mut config = ConsoleConfig { pictures: sites.map(Into::into).into() };
        let mut faults = 0;
        config.check(&mut |_, _| faults += 1);
        assert_eq!(faults, 2);
        assert!(config.allows("https://cdn.example/mug.png"));
        assert!(!config.allows("https://cdn.example.net/mug.png"));
        assert!(!config.allows("https://cdn.example@other.example/mug.png"));
    }
}
