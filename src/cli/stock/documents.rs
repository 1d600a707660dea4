//! `stockraft stock document …`

use clap::{Args, Subcommand};

use crate::cli::ask::{fetch, fetch_all};
use crate::cli::output::{print_warning, show, table};
use crate::cli::{CommandError, NodeAddress, import};
use client::calls;
use schema::documents::{
    DocumentAction, DocumentLineInput, DocumentQuery, DocumentRequest, DocumentsQuery,
};

#[derive(Subcommand)]
pub(crate) enum DocumentCommand {
    /// Lists purchase orders and transfers, overdue and open ones first.
    #[command(after_help = "Example:\n  stockraft stock document list --overdue")]
    List {
        /// Only those that have open units after their due date.
        #[arg(long)]
        overdue: bool,
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Shows the ordered, arrived and open units of each line.
    #[command(after_help = "Example:\n  stockraft stock document show PO-7")]
    Show(DocumentArgs),
    /// Creates a purchase order, or with --from a transfer.
    #[command(
        after_help = "Example:\n  stockraft stock document create PO-7 MUG-01=48 --supplier Acme"
    )]
    Create(Box<DocumentEditArgs>),
    /// Sets the ordered or sent units of some lines, the supplier or the due date.
    #[command(after_help = "Example:\n  stockraft stock document edit PO-7 MUG-01=24 TEE-M=0")]
    Edit(Box<DocumentEditArgs>),
    /// Receives further units, or all open ones if no line is given.
    #[command(after_help = "Example:\n  stockraft stock document receive PO-7 MUG-01=10")]
    Receive(Box<DocumentLineArgs>),
    /// Ends a short delivery. The open units of a transfer are written off as lost.
    #[command(after_help = "Example:\n  stockraft stock document close PO-7")]
    Close(DocumentArgs),
    /// Cancels the open units. Those of a transfer return to their origin.
    #[command(after_help = "Example:\n  stockraft stock document cancel T-9")]
    Cancel(DocumentArgs),
}

#[derive(Args)]
pub(crate) struct DocumentArgs {
    /// The purchase order or the transfer.
    reference: String,
    #[command(flatten)]
    target: NodeAddress,
}

#[derive(Args)]
pub(crate) struct DocumentLineArgs {
    #[command(flatten)]
    document: DocumentArgs,
    /// The lines.
    #[arg(value_name = "SKU=UNITS", value_parser = line)]
    lines: Vec<DocumentLineInput>,
    /// The destination of the lines. Defaults to the document's, or to the first location.
    #[arg(long)]
    location: Option<String>,
}

#[derive(Args)]
pub(crate) struct DocumentEditArgs {
    #[command(flatten)]
    goods: DocumentLineArgs,
    /// The location that the units leave.
    #[arg(long)]
    from: Option<String>,
    /// The name of the supplier.
    #[arg(long)]
    supplier: Option<String>,
    /// The due date, such as 2027-01-31. An empty text removes it.
    #[arg(long)]
    due: Option<String>,
}

fn line(text: &str) -> Result<DocumentLineInput, String> {
    let parts =
        text.rsplit_once('=').and_then(|(sku, units)| Some((sku, units.parse::<i64>().ok()?)));
    let (sku, quantity) = parts.ok_or("write a SKU and its units, such as MUG-01=24")?;
    Ok(DocumentLineInput { sku: sku.into(), location: None, quantity })
}

impl DocumentArgs {
    fn request(self, action: DocumentAction) -> (NodeAddress, DocumentRequest) {
        let Self { reference, target } = self;
        (target, DocumentRequest { reference, action: action.into(), ..DocumentRequest::default() })
    }
}

impl DocumentLineArgs {
    fn request(self, action: DocumentAction) -> (NodeAddress, DocumentRequest) {
        let Self { document, mut lines, location } = self;
        for line in &mut lines {
            line.location.clone_from(&location);
        }
        let (target, request) = document.request(action);
        (target, DocumentRequest { lines, ..request })
    }
}

impl DocumentEditArgs {
    fn request(self, action: DocumentAction) -> (NodeAddress, DocumentRequest) {
        let Self { goods, from: from_location, supplier, due } = self;
        let (target, request) = goods.request(action);
        let (clear_due, due) = (due.is_some(), due.filter(|day| !day.is_empty()));
        (target, DocumentRequest { from_location, supplier, due, clear_due, ..request })
    }
}

pub(super) async fn run(command: DocumentCommand) -> Result<(), CommandError> {
    let (target, request) = match command {
        DocumentCommand::List { overdue, target } => {
            let query = DocumentsQuery { reference: None, overdue, time_zone: import::own_zone() };
            let all = fetch_all(&target, calls::list_documents().query(&query)).await?;
            show(&target, &all, |all| {
                table!(&all.items, [reference, kind, status, open, due, supplier])
            });
            return Ok(());
        }
        DocumentCommand::Show(DocumentArgs { reference, target }) => {
            let call = calls::list_document_lines().query(&DocumentQuery { reference });
            let all = fetch_all(&target, call).await?;
            show(&target, &all, |all| {
                table!(&all.items, [sku, location, ordered, arrived, open, name])
            });
            return Ok(());
        }
        DocumentCommand::Create(args) => args.request(DocumentAction::Create),
        DocumentCommand::Edit(args) => args.request(DocumentAction::Edit),
        DocumentCommand::Receive(args) => args.request(DocumentAction::Receive),
        DocumentCommand::Close(args) => args.request(DocumentAction::Close),
        DocumentCommand::Cancel(args) => args.request(DocumentAction::Cancel),
    };
    let done = fetch(&target, calls::act_on_document(&request)).await?;
    show(&target, &done, |done| table!(std::iter::once(&done.change), [id, name, summary]));
    print_warning(done.warning.as_deref());
    Ok(())
}
