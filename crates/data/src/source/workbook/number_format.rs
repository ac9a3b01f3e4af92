//! Displays a value in an XLSX number format, with a decimal point and commas between thousands. It does not display
//! dates, fractions, exponents or other numerals.

use std::cmp::Ordering;

/// Excel's own limit is 255.
const CODE_BYTES_MAX: usize = 1_024;

/// A format such as `0.0%;(0.0%)`.
pub(super) struct NumberFormat {
    /// For positive numbers, negative numbers and zero, unless they have conditions.
    numbers: Vec<Section>,
    text: Option<Section>,
    pattern: String,
}

#[derive(Default)]
struct Section {
    /// The accepted results of the comparison with a number.
    condition: Option<(Vec<Ordering>, f64)>,
    tokens: Vec<Token>,
}

#[derive(Clone, Copy, PartialEq)]
enum Token {
    Literal(char),
    /// `0`, `#` or `?`.
    Digit(char),
    Point,
    Comma,
    Percent,
    /// `General` or `@`.
    Value,
    Unsupported,
}

impl NumberFormat {
    /// Returns `None` for a format that displays every value as it is.
    pub fn parse(code: &str) -> Option<Self> {
        if ["", "general", "@"].iter().any(|plain| code.eq_ignore_ascii_case(plain)) {
            return None;
        }
        let mut rest = if code.len() <= CODE_BYTES_MAX { code } else { "E" };
        let mut numbers = Vec::new();
        let mut text = None;
        loop {
            let (section, has_text) = Section::parse(&mut rest);
            if has_text || numbers.len() == 3 {
                text = Some(section);
            } else {
                numbers.push(section);
            }
            let Some(next) = rest.strip_prefix(';') else { break };
            rest = next;
        }
        let pattern = code.split(';').next().unwrap_or_default().replace(['"', '\\'], "");
        Some(Self { numbers, text, pattern })
    }

    /// Returns the first section without its quotes.
    pub fn pattern(&self) -> &str {
        &self.pattern
    }

    /// Returns `None` if the format has no section for text.
    pub fn show_text(&self, text: &str) -> Option<String> {
        let section = self.text.as_ref().filter(|it| it.count(Token::Value) <= 1)?;
        Some(section.fill(text))
    }

    pub fn show_number(&self, value: f64) -> Option<String> {
        let has_conditions = self.numbers.iter().any(|it| it.condition.is_some());
        let (section, sign) = match &self.numbers[..] {
            [] => return Some(plain(value)),
            // Programs differ in the sign that they display here.
            _ if has_conditions && value < 0.0 => return None,
            [first, second, third] if has_conditions && second.condition.is_none() => {
                (if first.accepts(value) { first } else { third }, "")
            }
            all if has_conditions => (all.iter().find(|it| it.accepts(value))?, ""),
            [_, negative, ..] if value < 0.0 => (negative, ""),
            [_, _, zero] if value == 0.0 => (zero, ""),
            [first, ..] => (first, if value < 0.0 { "-" } else { "" }),
        };
        let shown = section.show(value.abs())?;
        let is_zero = Some(&shown) == section.show(0.0).as_ref();
        Some(if is_zero { shown } else { format!("{sign}{shown}") })
    }
}

impl Section {
    /// Reads up to the next `;`. Also returns whether the section has `@`.
    fn parse(rest: &mut &str) -> (Self, bool) {
        let mut section = Self::default();
        let mut has_text = false;
        while !rest.starts_with(';') {
            if rest.get(..7).is_some_and(|word| word.eq_ignore_ascii_case("general")) {
                *rest = &rest[7..];
                section.tokens.push(Token::Value);
                continue;
            }
            let Some(letter) = take_letter(rest) else { break };
            has_text |= letter == '@';
            match letter {
                '"' => section.tokens.extend(take_until(rest, '"').chars().map(Token::Literal)),
                '[' => section.add_bracket(take_until(rest, ']')),
                '\\' => section.tokens.extend(take_letter(rest).map(Token::Literal)),
                '_' => section.tokens.extend(take_letter(rest).map(|_| Token::Literal(' '))),
                // It fills the width of the column.
                '*' => _ = take_letter(rest),
                _ => section.tokens.push(Token::of(letter)),
            }
        }
        (section, has_text)
    }

    /// Adds a currency such as `[$€-407]`, a condition or a colour.
    fn add_bracket(&mut self, inner: &str) {
        const COLOURS: [&str; 9] =
            ["black", "blue", "cyan", "green", "magenta", "red", "white", "yellow", "color"];
        let operand = inner.trim_start_matches(['<', '=', '>']);
        let operator = &inner[..inner.len() - operand.len()];
        if let Some(currency) = inner.strip_prefix('$') {
            self.tokens.extend(currency.chars().take_while(|it| *it != '-').map(Token::Literal));
        } else if let Some(number) = operand.trim().parse().ok().filter(|_| !operator.is_empty()) {
            self.condition = Some((operator.chars().map(|it| it.cmp(&'=')).collect(), number));
        } else if !COLOURS.iter().any(|colour| inner.to_lowercase().starts_with(colour)) {
            self.tokens.push(Token::Unsupported);
        }
    }

    fn accepts(&self, value: f64) -> bool {
        self.condition.as_ref().is_none_or(|(accepted, number)| accepted.contains(&value.total_cmp(number)))
    }

    fn count(&self, token: Token) -> i32 {
        self.tokens.iter().filter(|it| **it == token).count() as i32
    }

    fn fill(&self, value: &str) -> String {
        let piece = |it: &Token| if *it == Token::Value { value.to_owned() } else { it.literal().collect() };
        self.tokens.iter().map(piece).collect()
    }

    fn show(&self, value: f64) -> Option<String> {
        if self.count(Token::Unsupported) > 0 {
            return None;
        }
        let Some(last_digit) = self.tokens.iter().rposition(Token::is_digit) else {
            return Some(self.fill(&plain(value)));
        };
        let point = self.tokens.iter().position(|it| *it == Token::Point).unwrap_or(self.tokens.len());
        let (before, after) = self.tokens.split_at(point);
        let decimals = after.iter().filter(|it| it.is_digit()).count();

        // Each comma after the last digit divides by 1,000.
        let thousands = self.tokens[last_digit + 1..].iter().take_while(|it| **it == Token::Comma).count();
        let shift = decimals as i32 + 2 * self.count(Token::Percent) - 3 * thousands as i32;
        let digits = format!("{:0decimals$}", rounded(value, shift)?);
        let (whole, fraction) = digits.split_at(digits.len() - decimals);
        let is_grouped = self.tokens[..last_digit.min(point)].contains(&Token::Comma);
        Some(show_whole(before, whole.trim_start_matches('0'), is_grouped) + &show_fraction(after, fraction))
    }
}

impl Token {
    fn of(letter: char) -> Self {
        match letter {
            '0' | '#' | '?' => Self::Digit(letter),
            '.' => Self::Point,
            ',' => Self::Comma,
            '%' => Self::Percent,
            '@' => Self::Value,
            '/' | 'a'..='z' | 'A'..='Z' => Self::Unsupported,
            _ => Self::Literal(letter),
        }
    }

    fn is_digit(&self) -> bool {
        matches!(self, Self::Digit(_))
    }

    /// Returns its text where no digit of the number replaces it.
    fn literal(self) -> impl Iterator<Item = char> {
        let letter = match self {
            Self::Literal(letter) | Self::Digit(letter @ '0') => Some(letter),
            Self::Digit('?') => Some(' '),
            Self::Point => Some('.'),
            Self::Percent => Some('%'),
            _ => None,
        };
        letter.into_iter()
    }
}

fn take_letter(rest: &mut &str) -> Option<char> {
    let letter = rest.chars().next()?;
    *rest = &rest[letter.len_utf8()..];
    Some(letter)
}

fn take_until<'a>(rest: &mut &'a str, end: char) -> &'a str {
    let (taken, after) = rest.split_once(end).unwrap_or((rest, ""));
    *rest = after;
    taken
}

fn plain(value: f64) -> String {
    crate::convert::number::to_15_digits(value).to_string()
}

/// Returns `value` times 10 to the power of `shift`. Like a spreadsheet, it rounds the 15 decimal digits half up.
fn rounded(value: f64, shift: i32) -> Option<u128> {
    let text = format!("{value:.14e}");
    let (digits, exponent) = text.split_once('e')?;
    let digits: u128 = digits.replace('.', "").parse().ok()?;
    let shift = shift + exponent.parse::<i32>().ok()? - 14;
    match 10_u128.checked_pow(shift.unsigned_abs()) {
        power if shift >= 0 => digits.checked_mul(power?),
        power => Some(power.map_or(0, |power| (digits + power / 2) / power)),
    }
}

/// Fills the placeholders from the right. The first one takes all remaining digits.
fn show_whole(tokens: &[Token], digits: &str, is_grouped: bool) -> String {
    let first = tokens.iter().position(Token::is_digit);
    let mut digits = digits.chars().rev();
    let mut reversed: Vec<char> = if first.is_none() { digits.by_ref().collect() } else { Vec::new() };
    let mut count = 0;
    for (at, token) in tokens.iter().enumerate().rev() {
        if !token.is_digit() {
            reversed.extend(token.literal());
            continue;
        }
        let own = digits.next().or_else(|| token.literal().next());
        let remaining = digits.by_ref().take(if first == Some(at) { usize::MAX } else { 0 });
        for digit in own.into_iter().chain(remaining) {
            reversed.extend((is_grouped && digit != ' ' && count > 0 && count % 3 == 0).then_some(','));
            reversed.push(digit);
            count += 1;
        }
    }
    reversed.into_iter().rev().collect()
}

fn show_fraction(tokens: &[Token], digits: &str) -> String {
    let mut digits = digits.trim_end_matches('0').chars();
    let letter = |it: &Token| it.is_digit().then(|| digits.next()).flatten().or_else(|| it.literal().next());
    tokens.iter().filter_map(letter).collect()
}
