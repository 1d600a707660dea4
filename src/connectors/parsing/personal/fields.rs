//! Classifies the names of fields. Only their letters count, in lower case, so `first_name` and `firstName` are one name.

/// A name with one of these parts is personal.
const PERSONAL_PARTS: &str = "address billing birth buyer comment contact creditcard customer \
    firstname fullname giftmessage lastname latitude longitude mail mobile partner passport \
    personali phone postal postcode receiver recipient shipto street surname taxid trackingnumber \
    trackingurl useragent username vatid vatnumber";
/// A name with one of these ends is personal.
const PERSONAL_ENDS: &str = "instructions note notes token";
/// These names are personal.
const PERSONAL_NAMES: &str = "avatarurl billto browserip city client clientdetails company \
    companyname destination dob giftdetails giftoption iban ip landingsite orderstatusurl \
    paymentdetails paymenturl properties receipt referringsite shipping shippinginfo tel user \
    userid vat zip zipcode";
/// A name with one of these parts is never personal: `customerOrderId`.
const ORDER_PARTS: &str = "orderid ordernumber orderref";
/// The lists in which shops and their apps keep pairs of any label and value.
const CUSTOM_NAMES: &str = "customattributes noteattributes metafields";
/// Parsers read the fields with these ends as ids, even if they look like mail addresses.
const ID_ENDS: &str = "code id key line listing location number order reference sku";

/// The meaning of a field's name.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum FieldClass {
    /// Everything in it is about a person.
    Personal,
    /// A list of custom fields.
    Custom,
    Id,
    #[default]
    Other,
}

pub(super) fn classify(name: &[u8]) -> FieldClass {
    let letters = name.iter().filter(|byte| byte.is_ascii_alphabetic());
    let plain: String = letters.map(|byte| char::from(byte.to_ascii_lowercase())).collect();
    let has = |parts: &str| parts.split(' ').any(|part| plain.contains(part));
    let ends = |ends: &str| ends.split(' ').any(|end| plain.ends_with(end));
    let is = |names: &str| names.split(' ').any(|name| plain == name);
    // Without its underscore, this name is the envelope of a notification.
    if name == b"meta_data" || is(CUSTOM_NAMES) {
        FieldClass::Custom
    } else if (has(PERSONAL_PARTS) || ends(PERSONAL_ENDS) || is(PERSONAL_NAMES))
        && !has(ORDER_PARTS)
    {
        FieldClass::Personal
    } else if ends(ID_ENDS) {
        FieldClass::Id
    } else {
        FieldClass::Other
    }
}
