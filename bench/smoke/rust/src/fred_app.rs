use fred::prelude::*;

use crate::{Outcome, heard, keep_sending, sentinels};

const NAME: &str = "fred";
const QUEUE: &str = "fred:queue";

fn builder() -> Outcome<Builder> {
    let server = match sentinels() {
        Some(hosts) => ServerConfig::new_sentinel(hosts.into_iter().map(|host| (host, 26379)).collect(), "mymaster"),
        None => ServerConfig::new_centralized(std::env::var("SMOKE_HOST")?, 6379),
    };

    let mut builder = Builder::from_config(Config { server, ..Config::default() });
    builder.set_policy(ReconnectPolicy::default()); // without a policy, fred never reconnects
    Ok(builder)
}

pub async fn send() -> Outcome {
    let client = builder()?.build()?;
    client.init().await?;

    keep_sending(async |number| {
        let () = client.rpush(NAME, number).await?;
        let () = client.rpush(QUEUE, number).await?;
        let () = client.publish(NAME, number).await?;
        Ok(())
    })
    .await
}

pub async fn receive() -> Outcome {
    let subscriber = builder()?.build_subscriber_client()?;
    subscriber.init().await?;
    subscriber.manage_subscriptions();
    subscriber.on_message(async |message| {
        heard("channel", message.value.convert()?);
        Ok(())
    });
    subscriber.subscribe(NAME).await?;

    let worker = builder()?.build()?;
    worker.init().await?;
    loop {
        let (_, number): (String, u64) = worker.blpop(QUEUE, 0.0).await?;
        heard("queue", number);
    }
}
