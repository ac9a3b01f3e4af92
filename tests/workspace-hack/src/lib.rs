//! Empty: this package only unifies features. See its manifest.
