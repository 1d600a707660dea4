//! Previews a plan on a copy of the state, and then carries it out.

use std::collections::HashMap;
use std::sync::Arc;

use axum::body::{Body, Bytes};
use futures::future::BoxFuture;
use sheets::{LineError, NAMED_MAX};
use state::changes::{ChangeHeader, ChangeKind};
use state::command::reply::RequestOutcome;
use state::limits::NAME_LEN_MAX;
use state::{Command, Data, MovementOutcome, Reply, State};
use tokio::sync::OwnedSemaphorePermit;

use super::chunks::{Chunk, Chunks, Plan, PlannedRows};
use super::upload::{Upload, named};
use super::{outdated, receipt, spool};
use context::changes::begun;
use context::http::propose::patiently;
use context::http::view::count;
use context::{AdminApi, Problem};
use inventory::changes::change_type;
use inventory::changes::preview::{Rehearsal, rehearse};
use inventory::orders;
use inventory::stock::documents::{expected_warning, expecting};
use schema::changes::{CountedLevelOrders, FileQuery, ImportQuery, Imported, Preview};
use schema::errors::decode_each;
use schema::page::page_size;

/// Makes the plan for the data as they are.
type Planner = Box<dyn FnOnce(&State) -> Result<Plan, Problem> + Send>;

/// A request for a change.
pub(crate) struct Import {
    admin: AdminApi,
    query: ImportQuery,
    name: String,
    token: Option<String>,
    /// The feed that sent it.
    pub(crate) feed: Option<String>,
    /// The log index at which it came.
    came: u64,
    _turn: Option<OwnedSemaphorePermit>,
}

/// A plan with its preview.
struct Rehearsed {
    plan: Arc<Plan>,
    response: Imported,
    /// `None` if there is nothing to do.
    header: Option<ChangeHeader>,
}

/// The outcomes of the rows so far.
#[derive(Default)]
struct Tally {
    imported: u64,
    repeated: u64,
    refused: u64,
    errors: Vec<LineError>,
}

impl Tally {
    fn take(&mut self, lines: Vec<u64>, mut refused: Vec<LineError>, reply: Reply) {
        let Reply::Answered { answer: RequestOutcome::Movements(outcomes), .. } = reply else {
            return;
        };
        for (line, outcome) in lines.into_iter().zip(outcomes) {
            match outcome {
                MovementOutcome::Applied => self.imported += 1,
                MovementOutcome::Duplicate => self.repeated += 1,
                MovementOutcome::Conflict => {
                    refused.push(LineError {
                        hint: None,
                        line,
                        reason: "another movement with this id was applied".into(),
                    });
                }
                MovementOutcome::Rejected(reason) => refused.push(LineError::new(line, reason)),
            }
        }
        self.refused += count(refused.len());
        self.errors.extend(refused.into_iter().take(NAMED_MAX - self.errors.len()));
    }
}

impl Import {
    /// Waits until the node has room for a file.
    pub(crate) async fn new(
        admin: &AdminApi,
        query: ImportQuery,
        token: Option<String>,
    ) -> Result<Self, Problem> {
        let import = Self::without_file(admin, query, token).await?;
        Ok(Self { _turn: Arc::clone(&admin.turns.imports).acquire_owned().await.ok(), ..import })
    }

    pub(super) async fn without_file(
        admin: &AdminApi,
        query: ImportQuery,
        token: Option<String>,
    ) -> Result<Self, Problem> {
        patiently(|| admin.barrier()).await?;
        admin.check_is_set_up()?;
        let name = query.name.as_deref().unwrap_or("upload");
        // A long name is cut at its start, because the end of a path identifies the file.
        let name = name.chars().skip(name.chars().count().saturating_sub(NAME_LEN_MAX)).collect();
        let came = admin.read().index();
        Ok(Self { admin: admin.clone(), query, name, token, feed: None, came, _turn: None })
    }

    /// Receives the body of a request, and opens it.
    pub(super) async fn receive(&self, body: Body, query: FileQuery) -> Result<Upload, Problem> {
        self.open(spool::upload(&self.admin.config, body).await?, query).await
    }

    /// Logs the file first, so that the log names it if the node runs out of memory.
    pub(crate) async fn open(&self, bytes: Bytes, query: FileQuery) -> Result<Upload, Problem> {
        tracing::info!(file = self.name, bytes = bytes.len(), token = self.token, "reading a file");
        Upload::open(self.name.clone(), bytes, query).await
    }

    /// Makes the plan, previews it, and carries it out unless the request is for the preview alone. That goes on to its
    /// end, even if the client leaves.
    pub(crate) fn run(
        self,
        plan: impl FnOnce(&Data) -> Result<Plan, Problem> + Send + 'static,
    ) -> BoxFuture<'static, Result<Imported, Problem>> {
        self.run_on(|state| plan(state.data()))
    }

    /// Like `run`, for a plan that needs the indexes of the state.
    pub(super) fn run_on(
        self,
        plan: impl FnOnce(&State) -> Result<Plan, Problem> + Send + 'static,
    ) -> BoxFuture<'static, Result<Imported, Problem>> {
        Box::pin(self.run_boxed(Box::new(plan)))
    }

    async fn run_boxed(self, plan: Planner) -> Result<Imported, Problem> {
        let admin = self.admin.clone();
        let rehearsed = rehearse(&admin, move |rehearsal| {
            let plan = plan(rehearsal.state())?;
            let came = if plan.is_of_state { rehearsal.index } else { self.came };
            let import = Self { came, ..self };
            Ok((import.rehearse(rehearsal, Arc::new(plan))?, import))
        });
        let (Rehearsed { plan, response, header }, import) = rehearsed.await?;
        let Some(header) = header else { return Ok(response) };
        let done =
            runtime::task::detached(async move { import.carry_out(plan, header, response).await });
        done.await.map_err(|error| Problem::internal(error.to_string()))?
    }

    /// The response before any row is tried.
    fn initial_response(&self, data: &Data, plan: &Plan) -> Imported {
        let listings = match &plan.rows {
            PlannedRows::Listings(rows) => {
                Some(rows.iter().map(|lined| count(lined.row.specs.len())).sum())
            }
            _ => None,
        };
        let expected_by = match &plan.rows {
            PlannedRows::Receipt { reference, lines, .. } => {
                let arrived = lines.iter().filter(|lined| lined.row.arrived > Some(0));
                expecting(data, reference, arrived.map(|lined| lined.row.sku.as_str()))
            }
            _ => Vec::new(),
        };
        let errors = self.errors(plan, &Tally::default());
        Imported {
            kind: change_type(plan.kind()).into(),
            dry_run: self.query.dry_run,
            rows: listings.unwrap_or(count(plan.len())),
            bad: plan.reading.bad,
            passed_over: plan.reading.left_out(),
            faults_codes: decode_each(&errors),
            faults: errors,
            notes: plan.reading.notes().into_iter().chain(expected_warning(&expected_by)).collect(),
            expected_by,
            listings,
            ..Imported::default()
        }
    }

    fn errors(&self, plan: &Plan, tally: &Tally) -> Vec<String> {
        plan.reading
            .errors
            .iter()
            .chain(&tally.errors)
            .map(|error| named(&self.name, error))
            .collect()
    }

    fn rehearse(&self, rehearsal: &mut Rehearsal, plan: Arc<Plan>) -> Result<Rehearsed, Problem> {
        let (kind, mut response) = (plan.kind(), self.initial_response(rehearsal.data(), &plan));
        let mut header = ChangeHeader {
            kind,
            name: self.name.clone(),
            digest: plan.digest,
            rows: count(plan.len()),
            feed: self.feed.clone(),
            references: plan.references.clone(),
            terms: plan.terms.clone(),
            ..ChangeHeader::default()
        };
        let last = rehearsal.data().changes.last_like(&header);
        let is_resumed = last.is_some_and(|(_, last)| !last.is_finished());
        if kind == ChangeKind::Levels
            && !is_resumed
            && let Some((id, _)) = last
        {
            return Ok(Rehearsed { plan, response: repeating(id, response), header: None });
        }
        let outdated = self.outdated(rehearsal, &plan);
        let again = received_before(rehearsal.data(), &header);
        let receipt = |data: &Data| {
            let reference =
                if kind == ChangeKind::Receipt { plan.references.first() } else { None };
            reference.and_then(|reference| data.receipt(reference)).unwrap_or_default()
        };
        let (before, mut tally) = (receipt(rehearsal.data()), Tally::default());
        let step = |step| Command::Change { step, token: None };
        let change = begun(&rehearsal.apply(step(plan.begin(header.clone())))?)?;
        let mut chunks = Chunks::new(Arc::clone(&plan), change, self.came);
        while let Some(chunk) =
            chunks.next(rehearsal.data(), &rehearsal.history, rehearsal.index)?
        {
            tally.take(chunk.lines, chunk.refused, rehearsal.apply(step(chunk.step))?);
        }
        response.faults = self.errors(&plan, &tally);
        response.faults_codes = decode_each(&response.faults);
        if tally.refused > 0
            && !matches!(kind, ChangeKind::Levels | ChangeKind::Movements | ChangeKind::Policies)
        {
            return Err(Problem::conflict(
                "refused",
                response.faults.join("\n") + "\nnothing was changed",
            ));
        }
        response.notes.extend(check_transfers(rehearsal, &plan)?);
        rehearsal.differences = page_size(self.query.differences.or(Some(rehearsal.differences)));
        let mut preview =
            Preview { new_locations: plan.new_locations.clone(), outdated, ..rehearsal.preview() };
        record_counted(&plan, &mut preview);
        let new = plan
            .new_locations
            .first()
            .map(|new| format!("the location {:?} is new, and no shop sells from it", new.name));
        preview.large.extend(new.into_iter().chain(again.filter(|_| tally.imported > 0)));
        response.lines =
            receipt::recorded_lines(rehearsal.data(), &before, &receipt(rehearsal.data()));
        response.dry_run |= self.query.unless_large && !preview.large.is_empty();
        header.summary.clone_from(&preview.summary);
        header.is_idle = preview.levels_up + preview.levels_down == 0;
        header.new_skus = preview.new_sku_count;
        header.large = (!preview.large.is_empty()).then(|| preview.large.join("; "));
        // A change without an effect would hide the last one that had some.
        let is_due = !response.dry_run && (tally.imported > 0 || is_resumed);
        let repeated = if response.dry_run { 0 } else { tally.repeated };
        let response =
            Imported { repeated, refused: tally.refused, preview: Some(preview), ..response };
        Ok(Rehearsed { plan, response, header: is_due.then_some(header) })
    }

    /// Warns of a file that seems older than the stock. A damaged history has a condition of its own, and stops no count.
    fn outdated(&self, rehearsal: &Rehearsal, plan: &Plan) -> Option<String> {
        let is_file = self.feed.is_none() && (!plan.is_of_state || !plan.edited.is_empty());
        if !is_file {
            return None;
        }
        let moved = outdated::warning(plan, rehearsal.data(), &rehearsal.history, rehearsal.index);
        let counted = outdated::replaced_counts(plan, rehearsal.data(), self.token.as_deref());
        let warnings: Vec<String> = counted.into_iter().chain(moved.ok().flatten()).collect();
        (!warnings.is_empty()).then(|| warnings.join("; "))
    }

    async fn carry_out(
        &self,
        plan: Arc<Plan>,
        header: ChangeHeader,
        response: Imported,
    ) -> Result<Imported, Problem> {
        let commit = async |step| {
            let command = Command::Change { step, token: self.token.clone() };
            patiently(|| self.admin.commit(&command)).await
        };
        let change = begun(&commit(plan.begin(header)).await?)?;
        let (mut chunks, mut tally) =
            (Chunks::new(Arc::clone(&plan), change, self.came), Tally::default());
        loop {
            let next = self.admin.read_state(move |frozen, history| {
                Ok((chunks.next(&frozen.data, history, frozen.index)?, chunks))
            });
            let (Some(Chunk { step, lines, refused }), rest) = next.await? else { break };
            let reply = commit(step).await.map_err(|problem| {
                if !problem.is_passing() {
                    return problem;
                }
                Problem::unavailable(format!(
                    "{}. Change {change} broke off: send the same file again to finish it, or undo it",
                    problem.detail()
                ))
            })?;
            tally.take(lines, refused, reply);
            chunks = rest;
        }
        let is_retained = self.admin.read().state().data().changes.by_id().contains_key(&change);
        let Tally { imported, repeated, refused, .. } = tally;
        let (change, errors) = (is_retained.then_some(change), self.errors(&plan, &tally));
        let faults_codes = decode_each(&errors);
        self.with_open_orders(
            plan,
            Imported {
                change,
                imported,
                repeated,
                refused,
                faults: errors,
                faults_codes,
                ..response
            },
        )
        .await
    }

    /// Names the orders whose units a count may lack, because they have left without a report.
    async fn with_open_orders(
        &self,
        plan: Arc<Plan>,
        mut response: Imported,
    ) -> Result<Imported, Problem> {
        let admin = self.admin.clone();
        let named = self.admin.read_state(move |frozen, _| {
            let PlannedRows::Levels { rows, is_available: false, .. } = &plan.rows else {
                return Ok(response);
            };
            let mut budget = orders::COUNTED_TOGETHER_MAX;
            for level in rows.iter().map(|lined| &lined.row) {
                if frozen
                    .data
                    .level(&level.sku, &level.location)
                    .is_some_and(|level| level.committed > 0)
                {
                    response.with_open_orders += 1;
                    let open = || {
                        orders::counted(
                            admin.read().state(),
                            &level.sku,
                            &level.location,
                            &mut budget,
                        )
                    };
                    let open = (response.open_orders.len() < NAMED_MAX).then(open).flatten();
                    response.open_orders.extend(
                        open.map(|open| CountedLevelOrders { sku: level.sku.clone(), open }),
                    );
                }
            }
            Ok(response)
        });
        named.await
    }
}

/// Refuses a plan that receives units of a transfer which were put back, or returns its warning.
fn check_transfers(rehearsal: &Rehearsal, plan: &Plan) -> Result<Option<String>, Problem> {
    if !matches!(plan.kind(), ChangeKind::Receipt | ChangeKind::Movements) {
        return Ok(None);
    }
    rehearsal.change().check_arrivals(plan.is_of_state)
}

/// The response for a file of levels that repeats the latest change.
fn repeating(id: u64, mut response: Imported) -> Imported {
    response.notes.push(format!("it repeats change {id}, the latest import, so nothing is set"));
    let repeated = if response.dry_run { 0 } else { response.rows };
    Imported { change: Some(id), repeated, ..response }
}

/// Adds the counted units to each previewed level that ends at another quantity, so that a person can spot a wrong
/// count time.
fn record_counted(plan: &Plan, preview: &mut Preview) {
    let PlannedRows::Levels { rows, is_available: false, .. } = &plan.rows else { return };
    let timed = rows.iter().map(|lined| &lined.row).filter(|row| row.at.is_some());
    let counted: HashMap<_, _> = timed.map(|row| ((&row.sku, &row.location), row.units)).collect();
    for level in &mut preview.largest {
        let units = counted.get(&(&level.sku, &level.location)).copied();
        level.counted = units.filter(|units| *units != level.after);
    }
}

/// Warns if another file has received goods under a reference of this one. A receipt needs no warning, because it
/// accounts for such goods.
fn received_before(data: &Data, header: &ChangeHeader) -> Option<String> {
    let mut others = data.changes.by_id().iter().rev().filter(|(_, change)| {
        change.undo.is_none()
            && change.header.digest != header.digest
            && header.kind != ChangeKind::Receipt
    });
    others.find_map(|(id, change)| {
        let reference = change.header.references.iter().find(|candidate| header.references.contains(candidate))?;
        Some(format!(
            "change {id} has received goods under {reference:?} already, and these come on top. If this file corrects \
             that one, undo change {id}"
        ))
    })
}
