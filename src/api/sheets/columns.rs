//! Finds the column of each field: by what a person says, by the header of a shop's export, or by a usual name.

use std::collections::BTreeMap;

use crate::shops::{SHOPS, Shop};
use crate::{Hint, LineError, Reading, name, quoted};

/// The shortest length at which a heading that differs from a field's name by one letter counts as a typo.
const MISSPELT_LEN_MIN: usize = 6;
/// Headings that a message lists.
const LISTED_MAX: usize = 12;

/// A value that a column can have.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Field {
    Sku,
    Location,
    OnHand,
    /// Units on hand that are not sold.
    Available,
    CountedAt,
    /// A part of a level: rows that differ only in it are added up.
    Lot,
    /// The quantities at the time of our own export.
    AsExported,
    Kind,
    Quantity,
    Id,
    ToLocation,
    Channel,
    Reference,
    Reason,
    OccurredAt,
    Expected,
    Arrived,
    Name,
    Barcode,
    Picture,
    LowAt,
    Cost,
    Discontinued,
    /// The fingerprints of a product's details at the time of our own export.
    DetailsAsExported,
    Kit,
    Component,
}

/// Generic headings for a quantity that do not say which one, as [keys](key).
pub(crate) const QUANTITY: &str =
    "quantity qty qnty quantities units pieces pcs menge anzahl quantite cantidad quantita aantal";

impl Field {
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Sku => "sku",
            Self::Location => "location",
            Self::OnHand => "on_hand",
            Self::Available => "available",
            Self::CountedAt => "counted_at",
            Self::Lot => "lot",
            Self::AsExported => "as_exported",
            Self::Kind => "kind",
            Self::Quantity => "quantity",
            Self::Id => "id",
            Self::ToLocation => "to_location",
            Self::Channel => "channel",
            Self::Reference => "reference",
            Self::Reason => "reason",
            Self::OccurredAt => "occurred_at",
            Self::Expected => "expected",
            Self::Arrived => "arrived",
            Self::Name => "name",
            Self::Barcode => "barcode",
            Self::Picture => "picture",
            Self::LowAt => "reorder_point",
            Self::Cost => "cost",
            Self::Discontinued => "discontinued",
            Self::DetailsAsExported => "details_as_exported",
            Self::Kit => "kit",
            Self::Component => "component",
        }
    }

    /// Returns true for one of its usual headings.
    pub(crate) fn is_called(self, heading: &str) -> bool {
        let own = key(heading);
        !own.is_empty()
            && self.headings().iter().copied().flatten().any(|keys| is_among(&own, keys))
    }

    /// Its usual headings as [keys](key), in ranks. A heading of an earlier rank wins, and two of one rank are ambiguous.
    #[expect(clippy::too_many_lines, reason = "a table, with one arm for each field")]
    const fn headings(self) -> &'static [&'static [&'static str]] {
        match self {
            Self::Sku => &[
                &["sku"],
                &[
                    "skus skucode skuid skuno skunumber productsku itemsku variantsku sellersku merchantsku customlabel \
                   customlabelsku internalreference defaultcode stockkeepingunit",
                ],
                &[
                    "itemcode productcode stockcode articlenumber articleno itemnumber itemno partnumber partno \
                   artikelnummer artikelnr artnr",
                ],
                &["code item article artikel"],
            ],
            Self::Location => &[
                &["location"],
                &[
                    "locations locationname locationcode stocklocation warehouse warehousename warehousecode lager",
                ],
            ],
            Self::OnHand => &[&[
                "onhand qtyonhand quantityonhand onhandqty onhandquantity stockonhand unitsonhand soh qoh stock \
                 stocklevel stockqty stockquantity currentstock qtyinstock quantityinstock unitsinstock instock inventory \
                 inventoryquantity inventoryqty level count counted countedqty countedquantity qtycounted bestand \
                 lagerbestand",
                QUANTITY,
            ]],
            Self::Available => &[&[
                "available availableqty availablequantity qtyavailable quantityavailable availablestock \
                                    stockavailable freestock",
            ]],
            Self::CountedAt => &[&[
                "countedat countedon countdate counttime datecounted asof asofdate snapshottime",
            ]],
            Self::Lot => &[
                &["lot lotnumber lotserialnumber"],
                &["batch batchnumber"],
                &["serial serialnumber"],
                &["bin binname shelf"],
            ],
            Self::Name => {
                &[&["name"], &["title productname itemname bezeichnung"], &["description"]]
            }
            Self::Barcode => &[
                &["barcode"],
                &["variantbarcode gtin gtinupceanorisbn"],
                &["ean"],
                &["upc"],
                &["isbn"],
            ],
            Self::Picture => {
                &[&["picture"], &["variantimage"], &["image images imageurl imagesrc pictureurl"]]
            }
            Self::LowAt => {
                &[&["reorderpoint"], &["lowat reorderlevel minimumstock lowstockamount"]]
            }
            Self::Cost => &[&["cost"], &["unitcost costperitem costprice costofgoods"]],
            Self::Discontinued => &[&["discontinued"]],
            Self::DetailsAsExported => &[&["detailsasexported"]],
            Self::Kit => &[&["kit"], &["kitsku bundle bundlesku set pack packsku"]],
            Self::Component => &[&["component"], &["componentsku part"], &["sku"]],
            Self::AsExported => &[&["asexported"]],
            Self::Kind => &[&["kind"]],
            Self::Quantity => &[&[QUANTITY]],
            Self::Id => &[&["id"], &["listingid"]],
            Self::ToLocation => &[&["tolocation"]],
            Self::Channel => &[&["channel"], &["channelname saleschannel"]],
            Self::Reference => &[&["reference"], &["ref po ponumber purchaseorder"]],
            Self::Reason => &[&["reason"]],
            Self::OccurredAt => &[&["occurredat"]],
            Self::Expected => &[&[
                "expected expectedqty expectedquantity qtyexpected ordered orderedqty orderedquantity \
                                   qtyordered quantityordered orderqty orderquantity bestellt",
            ]],
            Self::Arrived => &[
                &[
                    "arrived received receivedqty receivedquantity qtyreceived quantityreceived delivered deliveredqty \
                   qtydelivered shipped shippedqty qtyshipped quantityshipped geliefert",
                ],
                &[QUANTITY],
            ],
        }
    }
}

/// A heading without letter case, spaces, punctuation and the accents of usual names.
pub(crate) fn key(heading: &str) -> String {
    let letters = name::folded(heading).filter(|letter| letter.is_alphanumeric());
    letters
        .map(|letter| match letter {
            'é' => 'e',
            'à' => 'a',
            other => other,
        })
        .collect()
}

/// Returns true if a key is one of some keys with spaces between them.
pub(crate) fn is_among(key: &str, keys: &str) -> bool {
    keys.split(' ').any(|candidate| candidate == key)
}

/// The fields that a kind of file may have, and the columns that a person has named.
pub(crate) struct ColumnRequest<'a> {
    fields: &'static [Field],
    named: BTreeMap<Field, &'a str>,
}

impl<'a> ColumnRequest<'a> {
    /// Reads `sku=Item,on_hand=Qty, new`. A comma belongs to a heading unless a field's name follows it.
    pub(crate) fn new(fields: &'static [Field], text: Option<&'a str>) -> Result<Self, String> {
        let (mut named, mut rest) = (BTreeMap::new(), text.unwrap_or_default().trim());
        while !rest.is_empty() {
            let (name, value) = rest.split_once('=').unwrap_or((rest, ""));
            let field = fields.iter().find(|field| key(field.name()) == key(name));
            let Some(field) = field.filter(|_| rest.contains('=')) else {
                let choices: Vec<&str> = fields.iter().map(|field| field.name()).collect();
                return Err(format!(
                    "columns: {} is none of {}; write sku=Item,location=Warehouse",
                    quoted(name),
                    choices.join(", ")
                ));
            };
            let end = value.find('=').and_then(|next| value.get(..next)?.rfind(','));
            let (heading, others) = value.split_at(end.unwrap_or(value.len()));
            named.insert(*field, heading.trim().trim_matches(['"', '\'']));
            rest = others.trim_start_matches(',');
        }
        Ok(Self { fields, named })
    }
}

/// A header, with the columns that each field could have.
#[derive(Default)]
pub(crate) struct Columns {
    pub(crate) line: u64,
    pub(crate) names: Vec<String>,
    keys: Vec<String>,
    found: BTreeMap<Field, Vec<usize>>,
    /// The fields whose columns a person has named.
    named: Vec<Field>,
    /// The columns that another pass over the file reads.
    read_elsewhere: Vec<usize>,
    pub(crate) shop: Option<&'static Shop>,
}

impl Columns {
    pub(crate) fn find(line: u64, names: Vec<String>, requested: &ColumnRequest<'_>) -> Self {
        let keys: Vec<String> = names.iter().map(|name| key(name)).collect();
        let among = |all: &[&str]| -> Vec<usize> {
            let is_meant =
                |key: &str| !key.is_empty() && all.iter().any(|candidate| is_among(key, candidate));
            (0..).zip(&keys).filter(|(_, key)| is_meant(key)).map(|(n, _)| n).collect()
        };
        let shop =
            SHOPS.iter().find(|shop| shop.marks.iter().all(|mark| !among(&[mark]).is_empty()));
        let mut found = BTreeMap::new();
        for (field, heading) in &requested.named {
            let same = (0..).zip(&names).filter(|(_, name)| name == heading && !heading.is_empty());
            let same: Vec<usize> = same.map(|(n, _)| n).collect();
            found.insert(*field, if same.is_empty() { among(&[&key(heading)]) } else { same });
        }
        let taken: Vec<usize> = found.values().flatten().copied().collect();
        for field in requested.fields.iter().filter(|field| !requested.named.contains_key(field)) {
            let of_shop =
                shop.and_then(|shop| shop.columns.iter().find(|(other, _)| other == field));
            let ranks: Vec<Vec<usize>> = match of_shop {
                Some((_, keys)) => keys.split(' ').map(|key| among(&[key])).collect(),
                None => field.headings().iter().map(|rank| among(rank)).collect(),
            };
            // The column "In stock?" says yes or no.
            let is_free = |n: &usize| {
                !taken.contains(n)
                    && names.get(*n).is_some_and(|candidate| !candidate.ends_with('?'))
            };
            let free = |rank: Vec<usize>| rank.into_iter().filter(is_free).collect();
            found.extend(
                ranks
                    .into_iter()
                    .map(free)
                    .find(|rank: &Vec<_>| !rank.is_empty())
                    .map(|rank| (*field, rank)),
            );
        }
        found.retain(|_, columns| !columns.is_empty());
        let chosen = requested.named.keys().copied().collect();
        Self { line, names, keys, found, named: chosen, read_elsewhere: Vec::new(), shop }
    }

    /// Returns true if it has a column of SKUs and another known one.
    pub(crate) fn is_header(&self) -> bool {
        self.shop.is_some()
            || (self.has(Field::Sku) || self.has(Field::Kit)) && self.found.len() > 1
    }

    /// Returns true if it is the header of an export of a ledger.
    pub(crate) fn are_ours(&self) -> bool {
        self.keyed("escrowed hash").is_some()
    }

    /// A score of how much the row looks like a header; higher is more likely.
    pub(crate) fn rank(&self) -> impl Ord + use<> {
        (self.is_header(), self.found.len(), self.keys.iter().filter(|key| !key.is_empty()).count())
    }

    pub(crate) fn of(&self, field: Field) -> Option<usize> {
        self.found.get(&field)?.first().copied()
    }

    pub(crate) fn has(&self, field: Field) -> bool {
        self.found.contains_key(&field)
    }

    pub(crate) fn is_named(&self, field: Field) -> bool {
        self.named.contains(&field) && self.has(field)
    }

    /// The first column with one of some keys.
    pub(crate) fn keyed(&self, keys: &str) -> Option<usize> {
        self.keys.iter().position(|key| is_among(key, keys))
    }

    pub(crate) fn assign(&mut self, field: Field, columns: Vec<usize>) {
        self.found.insert(field, columns);
    }

    /// Notes that another pass reads some fields, so that their columns are not reported as unused.
    pub(crate) fn read_elsewhere(&mut self, fields: &[Field]) {
        self.read_elsewhere = fields.iter().filter_map(|field| self.of(*field)).collect();
    }

    pub(crate) fn is_used(&self, column: usize) -> bool {
        self.found.values().flatten().chain(&self.read_elsewhere).any(|used| *used == column)
    }

    fn heading(&self, column: usize) -> String {
        quoted(self.names.get(column).map_or("", String::as_str))
    }

    /// An error about the header.
    pub(crate) fn header_error(&self, reason: impl Into<String>) -> LineError {
        LineError::new(self.line.max(1), reason)
    }

    /// The error for a header that lacks columns.
    pub(crate) fn lacking(&self, reason: &str, example: &str) -> LineError {
        let names = self.names.iter().filter(|name| !name.is_empty()).take(LISTED_MAX);
        let names: Vec<String> = names.map(|name| quoted(name)).collect();
        self.header_error(format!("{reason}; these are {}. Name the right ones", names.join(", ")))
            .with(Hint::Columns(example.into()))
    }

    /// Refuses a named column that is not there, and a heading that looks like a misspelt field.
    pub(crate) fn check(&self, requested: &ColumnRequest<'_>) -> Result<(), LineError> {
        let mut named = requested.named.iter().filter(|(_, heading)| !heading.is_empty());
        if let Some((field, heading)) = named.find(|(field, _)| !self.has(**field)) {
            let reason = format!("there is no column {}", quoted(heading));
            return Err(self.lacking(&reason, &format!("{}=HEADING", field.name())));
        }
        let absent = requested
            .fields
            .iter()
            .filter(|field| !self.has(**field) && !self.named.contains(field));
        if self.shop.is_none() {
            for field in absent {
                let (name, own) = (field.name(), key(field.name()));
                let is_near = |(n, key): &(usize, &String)| {
                    let is_alike = key.len().abs_diff(own.len()) <= 1 && !self.is_used(*n);
                    is_alike
                        && own.len() >= MISSPELT_LEN_MIN
                        && strsim::osa_distance(key, &own) == 1
                };
                if let Some((n, _)) = self.keys.iter().enumerate().find(is_near) {
                    return Err(self
                        .header_error(format!(
                            "there is no column {}; is {name:?} meant? Correct it, or leave it out",
                            self.heading(n)
                        ))
                        .with(Hint::Columns(format!("{name}="))));
                }
            }
        }
        Ok(())
    }

    /// Keeps these fields only, and says which columns they have. Refuses a field that two columns could be.
    pub(crate) fn settle(
        &mut self,
        fields: &[Field],
        reading: &mut Reading,
    ) -> Result<(), LineError> {
        self.found.retain(|field, _| fields.contains(field));
        let mut renamed = Vec::new();
        for (field, columns) in &self.found {
            let name = field.name();
            match columns[..] {
                [one, other, ..] if self.names.get(one) == self.names.get(other) => {
                    return Err(
                        self.header_error(format!("the header names {} twice", self.heading(one)))
                    );
                }
                [one, other, ..] => {
                    let (one, other) = (self.heading(one), self.heading(other));
                    return Err(self
                        .header_error(format!("{one} and {other} could both be {name}: choose one"))
                        .with(Hint::Columns(format!("{name}={other}"))));
                }
                [one] if self.keys.get(one) != Some(&key(name)) && !self.named.contains(field) => {
                    renamed.push(format!("{name} is {}", self.heading(one)));
                }
                _ => {}
            }
        }
        let shop = self.shop.map(|shop| format!("it is an export of {}", shop.name));
        let all: Vec<String> = shop.into_iter().chain(renamed).collect();
        if !all.is_empty() {
            reading.assume(all.join(", "));
        }
        Ok(())
    }

    /// Names the columns that are not read, except those with some keys.
    pub(crate) fn record_unused(&self, expected: &str, reading: &mut Reading) {
        let is_unused = |(n, key): &(usize, &String)| {
            !key.is_empty() && !self.is_used(*n) && !is_among(key, expected) && self.shop.is_none()
        };
        let unused = self.keys.iter().enumerate().filter(is_unused).take(LISTED_MAX);
        let unused: Vec<String> = unused.map(|(n, _)| self.heading(n)).collect();
        if !unused.is_empty() {
            reading.assume(format!("columns that are not read: {}", unused.join(", ")));
        }
    }
}
