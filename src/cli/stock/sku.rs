//! `stockraft sku …` and `stockraft kit …`

use clap::{ArgGroup, Args, Subcommand};
use hyper::StatusCode;

use crate::cli::ask::{client, fetch, show_all};
use crate::cli::import::{self, SkuFile};
use crate::cli::output::{Rows, cell, headings, show, show_found};
use crate::cli::{CommandError, NodeAddress};
use client::{ApiResponse, ClientError, calls};
use runtime::terminal::print_error;
use schema::mapping::{Component, KitDetails, MergeRequest, RenameRequest, SkuDefinition};
use schema::stock::{Consistency, StockDetails, StockQuery};

#[derive(Subcommand)]
pub(crate) enum SkuCommand {
    /// Lists SKUs, like `stock list`.
    #[command(after_help = "Example:\n  stockraft sku list --search 'blue mug'")]
    List(super::StockFilterArgs),
    /// Shows the name, the barcode, the picture, the cost and the former names of a SKU.
    #[command(after_help = "Example:\n  stockraft sku show MUG-01")]
    Show(OneSku),
    /// Sets a SKU's name, barcode, picture or cost, or whether it is reordered or its stock is tracked. Creates the SKU if it is new.
    #[command(
        after_help = "Example:\n  stockraft sku set MUG-01 --name 'Mug, blue' --barcode 4006381333931\n  \
        stockraft sku set EBOOK --no-stock"
    )]
    Set(SkuChanges),
    /// Sets names, barcodes, pictures, reorder points and costs from a file. Nothing is set if any row is invalid.
    #[command(after_help = "Example:\n  stockraft sku import skus.csv --dry-run\n\n\
        sku,name,barcode,picture\nMUG-01,Blue mug,4006381333931,https://example.com/mug.jpg")]
    Import(SkuFile),
    /// Renames a SKU. Its stock, orders, bundles, listings and history follow, and the old name keeps working.
    #[command(after_help = "Example:\n  stockraft sku rename MUG-01 MUG-BLUE")]
    Rename {
        #[command(flatten)]
        old: OneSku,
        /// Its new name.
        new: String,
    },
    /// Merges a SKU into another, which gets its stock, orders, listings and history. This cannot be undone.
    #[command(after_help = "Example:\n  stockraft sku merge mug-01 MUG-01")]
    Merge {
        #[command(flatten)]
        from: OneSku,
        /// The SKU that stays.
        into: String,
    },
    /// Hides a SKU from lists, and lowers its listings to 0. Its sales are still recorded.
    #[command(after_help = "Example:\n  stockraft sku archive MUG-01")]
    Archive(OneSku),
    /// Lists and offers an archived SKU again.
    #[command(after_help = "Example:\n  stockraft sku unarchive MUG-01")]
    Unarchive(OneSku),
}

#[derive(Subcommand)]
pub(crate) enum KitCommand {
    /// Lists the bundles, with a row for each component.
    #[command(after_help = "Example:\n  stockraft kit list")]
    List {
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Shows the components of one bundle.
    #[command(after_help = "Example:\n  stockraft kit show TEA-SET")]
    Show(OneSku),
    /// Sets all components of a bundle, and creates its SKU if it is new. Earlier sales keep their original components.
    #[command(after_help = "Example:\n  stockraft kit set TEA-SET MUG-01=2 POT")]
    Set {
        #[command(flatten)]
        kit: OneSku,
        /// The components: SKU=UNITS, or a SKU alone for one unit.
        #[arg(required = true)]
        components: Vec<String>,
    },
    /// Makes a bundle an ordinary SKU, with no units. Its listings go to 0.
    #[command(after_help = "Example:\n  stockraft kit remove TEA-SET")]
    Remove(OneSku),
    /// Sets the components of the bundles in a file. Nothing is set if any row is invalid.
    #[command(after_help = "Example:\n  stockraft kit import kits.csv --dry-run\n\n\
        kit,component,quantity\nTEA-SET,MUG-01,2\nTEA-SET,POT,1")]
    Import(SkuFile),
}

#[derive(Args)]
pub(crate) struct OneSku {
    /// The SKU.
    sku: String,
    #[command(flatten)]
    target: NodeAddress,
}

#[derive(Args)]
#[command(group = ArgGroup::new("change").required(true).multiple(true))]
pub(crate) struct SkuChanges {
    #[command(flatten)]
    of: OneSku,
    /// Its name. An empty text removes it, and a channel may set it again.
    #[arg(long, group = "change")]
    name: Option<String>,
    /// Its barcode: a GTIN, EAN, UPC or ISBN.
    #[arg(long, group = "change")]
    barcode: Option<String>,
    /// The URL of its picture.
    #[arg(long, group = "change")]
    picture: Option<String>,
    /// Its unit cost, such as 4.20. An empty text removes it, and a shop's cost applies again.
    #[arg(long, group = "change")]
    cost: Option<String>,
    /// With true, its remaining units are sold, and it is never suggested for reordering.
    #[arg(long, group = "change")]
    discontinued: Option<bool>,
    /// Do not track stock, as for a service or a download: sales record no movements, and its listings are not updated.
    #[arg(long, group = "change", conflicts_with = "stock")]
    no_stock: bool,
    /// Track its stock.
    #[arg(long, group = "change")]
    stock: bool,
}

/// Returns true if the cluster is known to lack a SKU.
pub(super) async fn is_unknown(target: &NodeAddress, sku: &str) -> bool {
    let Ok(api) = client(target) else { return false };
    // The replica may lag, so the leader confirms a miss.
    let confirmed = StockQuery { consistency: Consistency::Linearizable, ..StockQuery::default() };
    for query in [StockQuery::default(), confirmed] {
        let call = calls::get_stock(sku).query(&query);
        let response = api.fetch_json(&call).await;
        if !matches!(response, Err(ClientError::Refused { status: StatusCode::NOT_FOUND, .. })) {
            return false;
        }
    }
    true
}

/// Reports a new SKU, because its name may be a typing error.
pub(super) fn print_created(sku: &str) {
    print_error(&format!("created the SKU {sku:?}"));
}

impl OneSku {
    async fn put(
        &self,
        requested: &SkuDefinition,
    ) -> Result<ApiResponse<SkuDefinition>, CommandError> {
        let is_new = is_unknown(&self.target, &self.sku).await;
        let response = fetch(&self.target, calls::put_sku(&self.sku, requested)).await?;
        if is_new {
            print_created(&self.sku);
        }
        Ok(response)
    }

    /// Sets the components, and shows them.
    async fn compose(&self, components: Vec<Component>) -> Result<(), CommandError> {
        let requested = SkuDefinition { components: Some(components), ..SkuDefinition::default() };
        show(&self.target, &self.put(&requested).await?, |set| match set.components.as_deref() {
            None | Some([]) => vec![vec![format!("{} is no kit any more", cell(&self.sku))]],
            Some(components) => kit_rows([(self.sku.as_str(), components)].into_iter()),
        });
        Ok(())
    }
}

pub(crate) async fn run(command: SkuCommand) -> Result<(), CommandError> {
    let get = |sku: &OneSku| calls::get_stock(&sku.sku);
    let (call, one_sku) = match command {
        SkuCommand::Import(file) => return import::skus(calls::import_skus(), file).await,
        SkuCommand::List(args) => return super::list(args).await,
        SkuCommand::Show(sku) => (get(&sku), sku),
        SkuCommand::Set(SkuChanges {
            of,
            name,
            barcode,
            picture,
            cost,
            discontinued,
            no_stock,
            stock,
        }) => {
            let no_stock = (no_stock || stock).then_some(no_stock);
            of.put(&SkuDefinition {
                name,
                barcode,
                picture,
                no_stock,
                discontinued,
                cost,
                ..SkuDefinition::default()
            })
            .await?;
            (get(&of), of)
        }
        SkuCommand::Rename { old, new } => {
            (calls::rename_sku(&old.sku, &RenameRequest { to: new }), old)
        }
        SkuCommand::Merge { from, into } => {
            (calls::merge_sku(&from.sku, &MergeRequest { into }), from)
        }
        SkuCommand::Archive(sku) => (calls::archive_sku(&sku.sku), sku),
        SkuCommand::Unarchive(sku) => (calls::unarchive_sku(&sku.sku), sku),
    };
    show(&one_sku.target, &fetch(&one_sku.target, call).await?, |sku| details(sku));
    Ok(())
}

fn details(sku: &StockDetails) -> Rows {
    let previous = Some(sku.former_names.join(", ")).filter(|names| !names.is_empty());
    let rows = [
        ("sku", cell(&sku.sku)),
        ("name", cell(&sku.name)),
        ("barcode", cell(&sku.barcode)),
        ("picture", cell(&sku.picture)),
        ("cost", cell(&sku.cost)),
        ("discontinued", cell(&sku.discontinued.unwrap_or_default())),
        ("available", if sku.no_stock { "no stock".into() } else { cell(&sku.total.available) }),
        ("archived", cell(&sku.archived)),
        ("former names", cell(&previous)),
    ];
    rows.into_iter().map(|(name, value)| vec![name.into(), value]).collect()
}

pub(crate) async fn run_kit(command: KitCommand) -> Result<(), CommandError> {
    match command {
        KitCommand::List { target } => {
            let rows = |kits: &[ApiResponse<KitDetails>]| {
                kit_rows(
                    kits.iter()
                        .map(|response| (response.kit.as_str(), response.components.as_slice())),
                )
            };
            show_all(&target, calls::list_kits(), rows).await
        }
        KitCommand::Show(OneSku { sku, target }) => {
            let definition = fetch(&target, calls::get_sku(&sku)).await?.into_inner();
            let components = definition.components.filter(|components| !components.is_empty());
            let bundle = components.map(|components| KitDetails { kit: sku.clone(), components });
            show_found(&target, &format!("bundle {sku:?}"), bundle.as_ref(), |bundles| {
                kit_rows(
                    bundles.iter().map(|found| (found.kit.as_str(), found.components.as_slice())),
                )
            })
        }
        KitCommand::Set { kit, components } => {
            let component = |text: &String| {
                let units =
                    text.rsplit_once('=').and_then(|(sku, units)| Some((sku, units.parse().ok()?)));
                let (sku, quantity) = units.unwrap_or((text, 1));
                Component::new(sku.into(), quantity)
            };
            kit.compose(components.iter().map(component).collect()).await
        }
        KitCommand::Remove(kit) => {
            let response = fetch(&kit.target, calls::get_sku(&kit.sku)).await?;
            if response.components.as_ref().is_none_or(Vec::is_empty) {
                return Err(CommandError::Operation(format!("{:?} is no kit", kit.sku)));
            }
            kit.compose(Vec::new()).await
        }
        KitCommand::Import(file) => import::skus(calls::import_kits(), file).await,
    }
}

fn kit_rows<'a>(kits: impl Iterator<Item = (&'a str, &'a [Component])>) -> Rows {
    let rows = kits.flat_map(|(kit, components)| {
        components.iter().map(move |part| vec![cell(&kit), cell(&part.sku), cell(&part.amount())])
    });
    std::iter::once(headings(&["kit", "component", "quantity"])).chain(rows).collect()
}
