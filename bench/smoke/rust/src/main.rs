//! The applications of redis-rs and fred. See ../../faults.py for the protocol.
//!
//! usage: rust-app redis-rs|fred sender|receiver
//!
//! Each sender also feeds a queue, on which the receiver waits with BLPOP and no timeout.

mod fred_app;
mod redis_app;

use std::collections::BTreeSet;
use std::sync::Mutex;
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use std::{env, process};

type Outcome<T = ()> = Result<T, Box<dyn std::error::Error + Send + Sync>>;

#[tokio::main(flavor = "current_thread")]
async fn main() {
    let arguments: Vec<String> = env::args().collect();
    let outcome = match (arguments[1].as_str(), arguments[2].as_str()) {
        ("redis-rs", "sender") => redis_app::send().await,
        ("redis-rs", "receiver") => redis_app::receive().await,
        ("fred", "sender") => fred_app::send().await,
        ("fred", "receiver") => fred_app::receive().await,
        _ => Err("unknown library or role".into()),
    };

    if let Err(error) = outcome {
        println!("error: {error}");
    }
    process::exit(1);
}

fn sentinels() -> Option<Vec<String>> {
    let hosts = env::var("SMOKE_SENTINELS").ok()?;
    Some(hosts.split(' ').map(String::from).collect())
}

async fn keep_sending(mut send: impl AsyncFnMut(u64) -> Outcome) -> Outcome {
    let interval = Duration::from_secs_f64(env::var("SMOKE_INTERVAL")?.parse()?);
    loop {
        tokio::time::sleep(interval).await;
        let number = SystemTime::now().duration_since(UNIX_EPOCH)?.as_millis() as u64;
        match send(number).await {
            Ok(()) => println!("@sent {number}"),
            Err(error) => println!("@failed {number} {error}"),
        }
    }
}

/// Reports a number each time that both listeners have heard one, so that one deaf listener silences the receiver.
fn heard(listener: &'static str, number: u64) {
    static LISTENERS_HEARD: Mutex<BTreeSet<&str>> = Mutex::new(BTreeSet::new());

    println!("{listener} hears {number}");
    let mut listeners = LISTENERS_HEARD.lock().unwrap();
    listeners.insert(listener);
    if listeners.len() == 2 {
        listeners.clear();
        println!("@got {number}");
    }
}
