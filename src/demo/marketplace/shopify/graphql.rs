//! The part of GraphQL that an inventory sync needs: one operation, its fields with arguments, directives and inline
//! fragments. Named fragments are not supported.

use std::collections::BTreeMap;

use graphql_parser::query::{
    self as syntax, Definition, OperationDefinition, Selection, SelectionSet,
};
use serde_json::{Map, Value};

/// The values that a request sends beside its document.
type Variables = Map<String, Value>;

/// A parsed document with its variables filled in.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Operation {
    pub(crate) mutation: bool,
    pub(crate) fields: Vec<Field>,
}

/// Arguments by name. An argument whose variable was not sent is absent.
pub(crate) type Arguments = BTreeMap<String, Value>;

/// One selected field.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Field {
    /// The name of the field in the answer.
    pub(crate) key: String,
    pub(crate) name: String,
    pub(crate) arguments: Arguments,
    pub(crate) directives: BTreeMap<String, Arguments>,
    pub(crate) fields: Vec<Field>,
}

/// Parses a document. The error is a text for the client.
pub(crate) fn parse(document: &str, variables: &Variables) -> Result<Operation, String> {
    let document = syntax::parse_query::<&str>(document).map_err(|error| error.to_string())?;
    let [Definition::Operation(operation)] = document.definitions.as_slice() else {
        return Err("only one operation is understood in a document".to_owned());
    };
    let (mutation, selection) = match operation {
        OperationDefinition::SelectionSet(selection) => (false, selection),
        OperationDefinition::Query(query) => (false, &query.selection_set),
        OperationDefinition::Mutation(mutation) => (true, &mutation.selection_set),
        OperationDefinition::Subscription(_) => {
            return Err("a subscription is not understood".to_owned());
        }
    };
    Ok(Operation { mutation, fields: fields(selection, variables)? })
}

/// The selected fields, with those of inline fragments among them.
fn fields<'a>(
    selection: &SelectionSet<'a, &'a str>,
    variables: &Variables,
) -> Result<Vec<Field>, String> {
    let mut selected = Vec::new();
    for item in &selection.items {
        match item {
            Selection::Field(field) => {
                let directives = field.directives.iter().map(|directive| {
                    (directive.name.to_owned(), arguments(&directive.arguments, variables))
                });
                selected.push(Field {
                    key: field.alias.unwrap_or(field.name).to_owned(),
                    name: field.name.to_owned(),
                    arguments: arguments(&field.arguments, variables),
                    directives: directives.collect(),
                    fields: fields(&field.selection_set, variables)?,
                });
            }
            Selection::InlineFragment(fragment) => {
                selected.extend(fields(&fragment.selection_set, variables)?);
            }
            Selection::FragmentSpread(_) => {
                return Err("named fragments are not understood".to_owned());
            }
        }
    }
    Ok(selected)
}

fn arguments<'a>(
    written: &[(&'a str, syntax::Value<'a, &'a str>)],
    variables: &Variables,
) -> Arguments {
    written.iter().filter_map(|(name, value)| entry(name, value, variables)).collect()
}

/// An argument, or an entry of an object; `None` for a variable that was not sent.
fn entry<'a>(
    name: &str,
    value: &syntax::Value<'a, &'a str>,
    variables: &Variables,
) -> Option<(String, Value)> {
    Some((name.to_owned(), to_json(value, variables)?))
}

/// Converts a value; `None` for a variable that was not sent.
fn to_json<'a>(value: &syntax::Value<'a, &'a str>, variables: &Variables) -> Option<Value> {
    Some(match value {
        syntax::Value::Variable(name) => variables.get(*name)?.clone(),
        syntax::Value::Int(number) => number.as_i64().into(),
        syntax::Value::Float(number) => (*number).into(),
        syntax::Value::String(text) => text.as_str().into(),
        syntax::Value::Boolean(is_true) => (*is_true).into(),
        syntax::Value::Null => Value::Null,
        syntax::Value::Enum(name) => (*name).into(),
        syntax::Value::List(values) => {
            values.iter().map(|value| to_json(value, variables).unwrap_or_default()).collect()
        }
        syntax::Value::Object(entries) => {
            entries.iter().filter_map(|(name, value)| entry(name, value, variables)).collect()
        }
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn variables(value: &Value) -> Map<String, Value> {
        value.as_object().unwrap().clone()
    }

    /// Without its directive, a correct push would be refused.
    #[test]
    fn a_mutation_with_its_directive() {
        let document = "mutation Set($input: In! = {a: 1}, $key: String!) { # words\n\
             put: inventorySetQuantities(input: $input) @idempotent(key: $key) { userErrors { code } } }";
        let operation =
            parse(document, &variables(&json!({"key": "k", "input": {"name": "available"}})));
        let operation = operation.unwrap();
        assert!(operation.mutation);
        let field = &operation.fields[0];
        assert_eq!((field.key.as_str(), field.name.as_str()), ("put", "inventorySetQuantities"));
        assert_eq!(field.arguments["input"], json!({"name": "available"}));
        assert_eq!(field.directives["idempotent"]["key"], json!("k"));
        assert_eq!(field.fields[0].fields[0].name, "code");
    }

    /// Literals, lists and inline fragments must keep their meaning, and a variable that was not sent must be absent.
    #[test]
    fn a_query_with_literals_and_a_fragment() {
        let document = r#"{ nodes(ids: ["a", "b"], extra: $none) { ... on InventoryItem
            { id quantities(names: [AVAILABLE], n: -3, deep: {x: null}) } } }"#;
        let operation = parse(document, &Map::new()).unwrap();
        assert!(!operation.mutation);
        let nodes = &operation.fields[0];
        assert_eq!(nodes.arguments["ids"], json!(["a", "b"]));
        assert!(!nodes.arguments.contains_key("extra"));
        let quantities = &nodes.fields[1];
        assert_eq!(quantities.arguments["names"], json!(["AVAILABLE"]));
        assert_eq!(quantities.arguments["n"], json!(-3));
        assert_eq!(quantities.arguments["deep"], json!({"x": null}));
    }

    /// An invalid document must get an answer, without a panic or a stack overflow.
    #[test]
    fn nonsense_is_refused() {
        let deep = format!("{}{}", "{a".repeat(100_000), "}".repeat(100_000));
        let list = format!("{{a(b: {}", "[".repeat(100_000));
        for document in ["", "{", "{}", "mutation", "{a(}", "{a(b:\"", "{a} {b}", ". .", "{...F}"] {
            assert!(parse(document, &Map::new()).is_err(), "{document}");
        }
        assert!(parse(&deep, &Map::new()).is_err());
        assert!(parse(&list, &Map::new()).is_err());
    }
}
