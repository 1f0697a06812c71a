use redis::aio::ConnectionLike;
use redis::sentinel::{SentinelClient, SentinelServerType};
use redis::{AsyncTypedCommands, Client, Commands};
use tokio::task::spawn_blocking;

use crate::{Outcome, heard, keep_sending, sentinels};

const NAME: &str = "redis-rs";
const QUEUE: &str = "redis-rs:queue";

/// Returns a client of the one address, or of the primary that the Sentinels name now.
async fn client() -> Outcome<Client> {
    let Some(hosts) = sentinels() else {
        return Ok(Client::open((std::env::var("SMOKE_HOST")?, 6379))?);
    };
    let nodes = hosts.into_iter().map(|host| (host, 26379)).collect();
    let mut sentinel = SentinelClient::build(nodes, "mymaster".into(), None, SentinelServerType::Master)?;
    Ok(sentinel.async_get_client().await?)
}

pub async fn send() -> Outcome {
    // The library's reconnecting client knows only one address, so each request must ask the Sentinels.
    if sentinels().is_some() {
        return keep_sending(async |number| {
            request(&mut client().await?.get_multiplexed_async_connection().await?, number).await
        })
        .await;
    }

    let mut connection = client().await?.get_connection_manager().await?;
    keep_sending(async |number| request(&mut connection, number).await).await
}

async fn request(connection: &mut (impl ConnectionLike + Send + Sync), number: u64) -> Outcome {
    connection.rpush(NAME, number).await?;
    connection.rpush(QUEUE, number).await?;
    connection.publish(NAME, number).await?;
    Ok(())
}

pub async fn receive() -> Outcome {
    let client = client().await?;
    let mut subscriber = client.get_connection()?;
    let mut worker = client.get_connection()?;

    let listen = spawn_blocking(move || {
        let mut subscription = subscriber.as_pubsub();
        subscription.subscribe(NAME)?;
        loop {
            heard("channel", subscription.get_message()?.get_payload()?);
        }
    });
    let work = spawn_blocking(move || {
        loop {
            let (_, number): (String, u64) = worker.blpop(QUEUE, 0.0)?;
            heard("queue", number);
        }
    });

    tokio::select! {
        outcome = listen => outcome?,
        outcome = work => outcome?,
    }
}
