//! One system, and all that visitors and operators meet with in it: first while all is well, then while hubs and peers are lost and
//! come back.

use anyhow::{Result, ensure};
use loop_sim_tests::{drill::restore_elsewhere, stories::tell, system::System};

use crate::{accounts, all_peers_away, anonymous, closing, membership, operator, uploads, watching};

// Shows fugitive 53, 56.
#[tokio::test(flavor = "multi_thread")]
async fn visitors_and_operators_are_served_whoever_is_lost_meanwhile() -> Result<()> {
    let mut system = System::start().await?;
    while_all_is_well(&system).await;

    let uploaded = uploads::a_picture_outlives_its_hub(&mut system);
    tell("a picture is seen through every hub and outlives the one it was sent to", uploaded).await;
    system.cluster.start_all().await?;
    let pushed = watching::changes_are_pushed(&mut system);
    tell("what is typed, said and deleted is pushed through every hub to whom it is for", pushed).await;
    system.cluster.start_all().await?;
    let handed_over = membership::a_stopping_leader_hands_over(&mut system);
    tell("a leader that is asked to stop hands over first", handed_over).await;
    system.cluster.start_all().await?;
    let closed = closing::a_closed_forum_is_gone(&mut system);
    tell("a forum that an operator closes is gone everywhere, and its name is free", closed).await;
    let kept = all_peers_away::a_message_waits_for_a_peer(&mut system);
    tell("a message sent while all peers are away appears when one returns", kept).await;
    system.assert_nobody_fell();
    Ok(())
}

async fn while_all_is_well(system: &System) {
    let reads = anonymous::leave_nothing_behind(system);
    tell("reads of random forums leave nothing behind", reads).await;
    let shown = operator::hubctl_shows_a_running_system(system);
    tell("hubctl shows a running system as table and as JSON", shown).await;
    let answered = operator::hubs_answer_programs_as_it_is_described(system);
    tell("hubs answer programs as it is described", answered).await;
    tokio::join!(
        tell("people log in, and decide who reads their forums", accounts::people_log_in_everywhere(system)),
        tell(
            "an owner who mistypes her password changes nothing, and strangers do not subscribe",
            accounts::an_owner_mistypes_her_password(system)
        ),
        tell("an owner lets strangers only read", accounts::an_owner_lets_strangers_only_read(system)),
        tell(
            "a deleted account leaves its messages",
            accounts::a_deleted_account_leaves_its_messages(system)
        ),
        tell("no name is lost to a poll", accounts::no_name_is_lost_to_a_poll(system)),
    );
    let restored = async {
        let told = restore_elsewhere(system).await?;
        ensure!(told["imported"]["accounts"].as_u64() > Some(1), "people have logged in before: {told:#}");
        Ok(())
    };
    tell("a backup becomes a group of its own, in which everything is as it was", restored).await;
}
