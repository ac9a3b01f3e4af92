//! The Unicode rules of names: which characters they have, and which spellings are one name.

use unicode_joining_type::{JoiningType, get_joining_type};
use unicode_normalization::UnicodeNormalization;
use unicode_normalization::char::{canonical_combining_class, is_combining_mark};
use unicode_security::mixed_script::AugmentedScriptSet;

use super::text::fold;

const NON_JOINER: char = '\u{200C}';
const JOINER: char = '\u{200D}';
/// The combining class of the marks that join the consonants of Indic scripts.
const VIRAMA: u8 = 9;
/// The most marks on one letter in a strict name, as in UTS 39, section 5.4.
const MARKS_MAX: usize = 4;

/// Malayalam's final consonants: the older spelling, which a joiner follows, and the letter that has replaced it.
const CHILLUS: [(&str, char); 6] = [
    ("\u{D23}\u{D4D}", '\u{D7A}'),
    ("\u{D28}\u{D4D}", '\u{D7B}'),
    ("\u{D30}\u{D4D}", '\u{D7C}'),
    ("\u{D32}\u{D4D}", '\u{D7D}'),
    ("\u{D33}\u{D4D}", '\u{D7E}'),
    ("\u{D15}\u{D4D}", '\u{D7F}'),
];

/// Returns the form that all spellings of a name share. It is coarser than the result of [`fold`], and not longer.
/// Tables store its results, so it must never change.
pub(crate) fn key(name: &str) -> String {
    if name.is_ascii() {
        return fold(name);
    }

    let mut key = String::new();
    let mut letter = ' ';
    for character in fold(name).nfd() {
        let is_mark = is_combining_mark(character);
        if !is_mark {
            letter = character;
        }

        match character {
            // The lower case of the Turkish İ, and Lithuanian's dot under an accent.
            '\u{307}' if matches!(letter, 'i' | 'j') => {}
            // Greek capitals have no accents.
            _ if is_mark && matches!(letter, 'α'..='ω') => {}
            // The capitals of the Armenian ligature և are ԵՒ or ԵՎ.
            '\u{582}' if key.ends_with('\u{565}') => key.push('\u{57E}'),
            // Persian and Arabic keyboards have different codes for yeh and kaf.
            '\u{6CC}' => key.push('\u{64A}'),
            '\u{6A9}' => key.push('\u{643}'),
            // Many keyboards have only the ASCII form of these.
            '\u{2BC}' | '\u{5F3}' => key.push('\''),
            '\u{5F4}' => key.push('"'),
            '\u{58A}' | '\u{5BE}' | '\u{2010}' => key.push('-'),
            '\u{30A0}' => key.push('='),
            JOINER => replace_chillu(&mut key),
            // The Arabic tatweel only stretches a word.
            NON_JOINER | '\u{640}' => {}
            _ => key.push(character),
        }
    }
    key.nfc().collect()
}

fn replace_chillu(key: &mut String) {
    if let Some((older, letter)) = CHILLUS.iter().find(|(older, _)| key.ends_with(older)) {
        key.truncate(key.len() - older.len());
        key.push(*letter);
    }
}

/// Removes the joiners that do not change the shape of a word. The others are those of RFC 5892, appendix A, and a
/// joiner before a virama, which Bengali and Sinhala use.
pub(super) fn without_stray_joiners(text: &str) -> String {
    let is_virama = |it: char| canonical_combining_class(it) == VIRAMA;
    let mut kept = String::new();
    for (at, character) in text.char_indices() {
        let rest = &text[at + character.len_utf8()..];
        let is_kept = match character {
            JOINER | NON_JOINER if kept.ends_with(is_virama) => true,
            JOINER => kept.ends_with(char::is_alphabetic) && rest.starts_with(is_virama),
            NON_JOINER => {
                joins(kept.chars().rev(), JoiningType::LeftJoining)
                    && joins(rest.chars(), JoiningType::RightJoining)
            }
            _ => true,
        };
        if is_kept {
            kept.push(character);
        }
    }
    kept
}

/// Returns whether the first letter would join its neighbour on this side.
fn joins(characters: impl Iterator<Item = char>, side: JoiningType) -> bool {
    let first = characters.map(get_joining_type).find(|it| *it != JoiningType::Transparent);
    first.is_some_and(|it| it == side || it == JoiningType::DualJoining)
}

pub(super) fn is_name_character(character: char) -> bool {
    // These letters and marks have no glyph, so they would let two names look the same.
    let is_invisible = matches!(
        u32::from(character),
        0x34F | 0x115F | 0x1160 | 0x17B4 | 0x17B5 | 0x180B..=0x180F | 0x3164 | 0xFE00..=0xFE0F | 0xFFA0 | 0xE0100..
    );
    // The punctuation inside words, from UAX 31, section 2.4, and RFC 5892, section 2.6, and its Hebrew, Ethiopic and
    // Japanese counterparts.
    let is_native_punctuation = matches!(
        u32::from(character),
        0xB7 | 0x375
            | 0x58A
            | 0x5BE
            | 0x5F3
            | 0x5F4
            | 0x6FD
            | 0x6FE
            | 0xF0B
            | 0xF0C
            | 0x1361
            | 0x2010
            | 0x2027
            | 0x30A0
            | 0x30FB
            | 0xFF1D
    );
    matches!(character, ' ' | JOINER | NON_JOINER)
        || character.is_ascii_punctuation()
        || is_native_punctuation
        || (character.is_alphanumeric() || is_combining_mark(character)) && !is_invisible
}

/// Returns whether a word begins with a mark, which would attach to the text before the name.
pub(super) fn has_loose_mark(name: &str) -> bool {
    name.split(' ').any(|word| word.starts_with(is_combining_mark))
}

/// Returns whether each word is "highly restrictive" in the terms of UTS 39, and has no repeated or piled-up marks.
pub(super) fn is_strict(name: &str) -> bool {
    // The compatibility form, because mathematical letters belong to no script.
    let characters: Vec<_> = name.nfkd().collect();
    let is_accent = |it: &char| canonical_combining_class(*it) != 0;
    let has_plain_marks = characters
        .split(|it| !is_accent(it))
        .all(|marks| marks.len() <= MARKS_MAX && marks.windows(2).all(|pair| pair[0] != pair[1]));
    has_plain_marks && characters.split(|it| *it == ' ').all(has_one_script)
}

/// Chinese, Japanese and Korean words may also have Latin letters.
fn has_one_script(word: &[char]) -> bool {
    let all = AugmentedScriptSet::for_str(&String::from_iter(word));
    let native = AugmentedScriptSet::for_str(&String::from_iter(word.iter().filter(|it| !it.is_ascii())));
    !all.is_empty() || native.hanb || native.jpan || native.kore
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A lookup passes a key through `fold`, and a table's key has a size limit.
    #[test]
    fn key_is_stable_and_no_longer_than_the_folded_name() {
        for character in ('\0'..'\u{2200}').filter(|it| is_name_character(*it)) {
            let name = format!("i{character}");
            let shared = key(&name);
            assert_eq!(fold(&shared), shared, "{character:?}");
            assert_eq!(key(&name.to_uppercase()), shared, "{character:?}");
            assert!(shared.len() <= fold(&name).len(), "{character:?}");
        }
    }

    #[test]
    fn different_names_keep_different_keys() {
        for (one, other) in
            [("Peña", "Pena"), ("Müller", "Muller"), ("Ёж", "Еж"), ("Żak", "Zak"), ("അവന്", "അവൻ")]
        {
            assert_ne!(key(one), key(other));
        }
    }

    #[test]
    fn only_joiners_with_an_effect_stay() {
        for kept in ["علی\u{200c}رضا", "ප්\u{200d}රදීප්", "অর\u{200d}্য", "क्\u{200c}ष"]
        {
            assert_eq!(without_stray_joiners(kept), kept);
        }
        assert_eq!(without_stray_joiners("\u{200d}a\u{200c}b\u{200d}"), "ab");
        assert_eq!(without_stray_joiners("رضا\u{200c}علی\u{200c}"), "رضاعلی");
        assert_eq!(without_stray_joiners("क्\u{200d}\u{200d}ष"), "क्\u{200d}ष");
    }

    #[test]
    fn strict_name_mixes_no_scripts_in_a_word() {
        for name in ["Ann Анна", "Tom太郎さん", "Nguyễn_42", "علی\u{200c}رضا", "བསྟན་འཛིན", "GG김철수"]
        {
            assert!(is_strict(name), "{name}");
        }
        for name in [
            "\u{410}dmin",
            "p\u{3bf}p",
            "\u{1d400}дмин",
            "e\u{301}\u{301}",
            "a\u{300}\u{301}\u{302}\u{303}\u{304}",
        ] {
            assert!(!is_strict(name), "{name}");
        }
    }
}
