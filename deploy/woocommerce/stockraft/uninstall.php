<?php
/**
 * Removes everything that the plugin has stored, from each site of a network.
 *
 * @package Stockraft
 */

declare(strict_types=1);

defined( 'WP_UNINSTALL_PLUGIN' ) || exit;

require_once __DIR__ . '/includes/class-pairing.php';
require_once __DIR__ . '/includes/class-write-log.php';

if ( is_multisite() ) {
	foreach ( get_sites( 'fields=ids&number=0' ) as $stockraft_site ) {
		switch_to_blog( $stockraft_site );
		Stockraft\Pairing::erase();
		Stockraft\Write_Log::drop();
		restore_current_blog();
	}
} else {
	Stockraft\Pairing::erase();
	Stockraft\Write_Log::drop();
}
