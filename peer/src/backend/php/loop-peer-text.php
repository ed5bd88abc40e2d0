<?php
// Written by `loop-peer php install`. It answers with what the plugins make of a text, and stores nothing.

ob_start();
require 'config/db_connect.php';
require 'classes/cls.basic_geosearch.php';
require 'classes/cls.layer.php';
require 'classes/cls.ssshout.php';

$markup = (new cls_ssshout())->call_plugins_before_msg($_POST['text']);
// Whatever the plugins have printed would spoil the answer.
ob_end_clean();
echo json_encode(['markup' => $markup, 'root' => $root_server_url]);
