//! Rules about the repository that the compiler does not check.

mod arrows;
mod manual;
mod promises;
mod tidy;

/// These rules are one test because each test has its own process, which would parse the repository again.
#[test]
fn sources_follow_the_rules() {
    let rules: [fn(); _] = [
        tidy::every_file_says_what_it_owns,
        tidy::nothing_is_left_for_later,
        tidy::no_file_permits_unsafe_code,
        tidy::tests_that_are_said_to_show_something_exist,
        arrows::what_is_compiled_without_its_tests_has_none,
        arrows::no_two_files_use_one_another_in_a_circle,
        arrows::the_chats_folders_import_in_one_direction,
        arrows::the_pure_cores_know_no_clock_no_chance_and_no_outside,
    ];
    let broken = rules.into_iter().filter(|rule| std::panic::catch_unwind(rule).is_err()).count();
    assert_eq!(broken, 0, "rules are broken: see above");
}
