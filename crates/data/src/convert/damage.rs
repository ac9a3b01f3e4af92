//! Recognises the values that a spreadsheet has put in place of the designer's, and names the remedy.

use crate::field::Kind;
use crate::problem::quoted;

/// The errors of Excel and Google Sheets, as an export to CSV has them. Excel translates the most common ones.
const FORMULA_ERRORS: &str = "#REF! #DIV/0! #VALUE! #NAME? #N/A #NUM! #NULL! #SPILL! #CALC! #FIELD! #BLOCKED! #CONNECT! \
    #BUSY! #UNKNOWN! #PYTHON! #EXTERNAL! #TIMEOUT! #GETTING_DATA #DATA! #ERROR! \
    #BEZUG! #WERT! #NV #ZAHL! #ÜBERLAUF! #KALK! #VALEUR! #NOM? #NOMBRE! #NUL! #EPARS! #PROPAGATION! \
    #¡REF! #¡DIV/0! #¡VALOR! #¿NOMBRE? #N/D #¡NUM! #¡NULO! #¡DESBORDAMIENTO! #VALOR! #NOME? #NÚM! #NULO! #DESPEJAR! \
    #RIF! #VALORE! #VERW! #DEEL/0! #WAARDE! #NAAM? #N/B #GETAL! #ADR! #DZIEL/0! #ARG! #NAZWA? #LICZBA! \
    #ССЫЛКА! #ДЕЛ/0! #ЗНАЧ! #ИМЯ? #Н/Д #ЧИСЛО! #ПУСТО! #ПЕРЕНОС! #溢出! #スピル! #분산!";

pub(crate) fn is_formula_error(text: &str) -> bool {
    // LibreOffice numbers its other errors.
    let number = ["Err:", "Fehler:", "错误:", "エラー:"].iter().find_map(|prefix| text.strip_prefix(prefix));
    number.is_some_and(|it| it.parse().is_ok_and(|number: u16| (500..600).contains(&number)))
        || (text.starts_with('#') && FORMULA_ERRORS.split(' ').any(|error| error == text))
}

pub(crate) fn failed_formula(error: &str) -> String {
    format!("the formula has failed with {}; correct it, or enter the value", quoted(error))
}

/// Recognises `2-Jan` and `Mar-01`, which a spreadsheet exports for `1-2` and `MAR1`.
pub(crate) fn is_short_date(text: &str) -> bool {
    const MONTHS: [&str; 12] =
        ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"];
    let is_pair = |month, number: &str| MONTHS.contains(&month) && number.parse::<u8>().is_ok();
    text.split_once('-').is_some_and(|(one, other)| is_pair(one, other) || is_pair(other, one))
}

pub(crate) fn turned_into_date(date: &str) -> String {
    format!(
        "the spreadsheet has turned the value into the date {}; format the column as text and enter it again",
        quoted(date)
    )
}

pub(super) fn turned_into_clock(kind: &Kind) -> String {
    let remedy = match kind {
        Kind::Duration => "enter it with units, such as 1h 30m or 1m 30s",
        Kind::Time => "enter it with its date, such as 2030-01-31 18:00+08:00",
        _ => "format the column as text and enter it again",
    };
    format!("the spreadsheet has turned the value into a time of day; {remedy}")
}
