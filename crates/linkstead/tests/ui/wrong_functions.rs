use linkstead::{Cx, Result, Tx, module};

struct Mail {
    to: String,
}

struct Post;

#[module(id = 1)]
impl Post {
    #[gm_function(id = "mail send", risk = "high", task)]
    async fn send(&self, tx: &mut Tx) -> Result<()> {
        Ok(())
    }
}

struct Office;

#[module(id = 2)]
impl Office {
    #[gm_function(id = "mail.send", risk = "write")]
    async fn send(&self, cx: &Cx, mail: Mail) -> Result<Mail> {
        Ok(mail)
    }
}

fn main() {}
