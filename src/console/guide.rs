//! The merchant's guide of `docs/guide/`. It is in the binary, so that it fits this release and needs no network.

use pulldown_cmark::{Event, Parser, Tag, TagEnd, html};

/// The start of a page's last paragraph. The binary lacks the pages that it links to.
const MANUAL_LINKS: &str = "\nMore in the manual:";

/// One task of the guide.
pub(crate) struct GuidePage {
    /// The name of its text and of its picture, without the extension.
    pub(crate) name: &'static str,
    markdown: &'static str,
    pub(crate) picture: &'static [u8],
}

macro_rules! pages {
    ($($name:literal),+) => {
        &[$(GuidePage {
            name: $name,
            markdown: include_str!(concat!("../../docs/guide/", $name, ".md")),
            picture: include_bytes!(concat!("../../docs/guide/images/", $name, ".png")),
        }),+]
    };
}

pub(crate) static PAGES: &[GuidePage] = pages![
    "first-shop",
    "second-shop",
    "change-stock",
    "receive",
    "count",
    "prevent-oversells",
    "alerts",
    "server",
    "leave"
];

pub(crate) fn find(name: &str) -> Option<&'static GuidePage> {
    PAGES.iter().find(|page| page.name == name)
}

/// The name of the page that explains a section of the console.
pub(crate) fn name_for(section: &str) -> &'static str {
    match section {
        "stock" | "changes" | "orders" => "change-stock",
        "receive" | "reorder" => "receive",
        "count" => "count",
        "rules" => "prevent-oversells",
        "overview" | "attention" | "audit" | "settings" => "alerts",
        _ => "first-shop",
    }
}

impl GuidePage {
    pub(crate) fn title(&self) -> &'static str {
        self.markdown.lines().next().unwrap_or_default().trim_start_matches("# ")
    }

    /// Renders the page. A link to another part of the manual becomes plain text.
    pub(crate) fn html(&self) -> String {
        let mut is_linked = false;
        let markdown = self.markdown.split(MANUAL_LINKS).next().unwrap_or_default();
        let events = Parser::new(markdown).filter_map(|mut event| {
            match &mut event {
                Event::Start(Tag::Image { dest_url, .. }) => {
                    *dest_url =
                        format!("/console/static/{dest_url}?{}", *crate::assets::VERSION).into();
                }
                Event::Start(Tag::Link { dest_url, .. }) => {
                    let page = dest_url.strip_suffix(".md").and_then(find);
                    is_linked = page.is_some();
                    *dest_url = format!("/console/help?page={}", page?.name).into();
                }
                Event::End(TagEnd::Link) if !is_linked => return None,
                _ => {}
            }
            Some(event)
        });
        let mut text = String::new();
        html::push_html(&mut text, events);
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // The console would lack a new page, or show a broken picture or link.
    #[test]
    fn the_console_serves_the_whole_guide() {
        let files = std::fs::read_dir("../../docs/guide").unwrap().map(|file| file.unwrap().path());
        for file in files.filter(|file| file.is_file()) {
            let html = find(file.file_stem().unwrap().to_str().unwrap()).unwrap().html();
            assert!(html.contains("<img") && !html.contains(".md\""), "{html}");
            assert_eq!(html.matches("<a ").count(), html.matches("</a>").count());
            for picture in html.split("src=\"/console/").skip(1) {
                assert!(
                    crate::assets::get(picture.split('?').next().unwrap()).is_some(),
                    "{picture}"
                );
            }
        }
    }
}
